package pamcheck

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"strongroom.internal/cluster/text"
)

const (
	methodsKeyword      = "authenticationmethods"
	passwordMethod      = "password"
	interactiveMethod   = "keyboard-interactive"
	adviceForMatchBlock = `If that is meant, name its users in --exempt`
)

// switchByMethod has the setting that enables each method of sshd.
var switchByMethod = map[string]string{
	"publickey": "pubkeyauthentication", "hostbased": "hostbasedauthentication", "gssapi-with-mic": "gssapiauthentication",
	passwordMethod: "passwordauthentication", interactiveMethod: "kbdinteractiveauthentication",
}

// brokenSettingsPattern tells the complaints of sshd -T about its settings from those about the caller's rights.
var brokenSettingsPattern = text.NewPattern(`cannot be satisfied| line \d+:`)

// inspectSSH judges the settings for everybody, and each Match block by itself.
func (m Machine) inspectSSH(ctx context.Context, auth stack, report *Report) {
	general, err := m.askSSHD(ctx)
	if err != nil && brokenSettingsPattern.MatchString(err.Error()) {
		report.addFault("%s: sshd won't start, because %w", sshdConfig, err)
		return
	}
	if err != nil {
		report.addDoubt("the settings of sshd, because %v", err)
		return
	}
	blocks, err := m.readSSHDBlocks()
	if err != nil {
		report.addDoubt("the Match blocks of sshd: %v", err)
		return
	}

	report.OutOfScope = append(report.OutOfScope, "whether sshd has been reloaded")
	if general["usedns"] == "yes" {
		report.WithoutAddress = append(report.WithoutAddress, sshdService)
	}
	if general["usepam"] != "yes" {
		place := cmp.Or(blocks[0].places["usepam"], sshdConfig)
		report.addFault("%s: sshd asks for no code without `UsePAM yes`", place)
		return
	}

	place := blocks[0].places[methodsKeyword]
	if place == "" {
		place = sshdConfig + " (neither it nor a file that it includes sets AuthenticationMethods)"
	}
	judgeSSHD(general, auth, place, report)
	if lists := strings.Fields(general[methodsKeyword]); len(lists) > 1 && len(general.listWaysIn()) < len(lists) {
		report.Notes = append(report.Notes, fmt.Sprintf("%s: sshd offers only %q, because another method is off", place, general.listWaysIn()))
	}

	for _, block := range blocks[1:] {
		switch {
		case block.isOnlyFor(m.Exempt):
			m.inspectExemption(ctx, block, report)
		case block.changesMethods():
			own := &Report{}
			judgeSSHD(general.overlay(block), auth, cmp.Or(block.places[methodsKeyword], block.place), own)
			report.addOfMatchBlock(block, own)
		}
	}
	m.inspectRoot(ctx, blocks[0], report)
}

// inspectExemption reports the users of a plain `Match User` block for whom an earlier block decides.
func (m Machine) inspectExemption(ctx context.Context, block *sshdBlock, report *Report) {
	wanted := block.settings[methodsKeyword]
	if wanted == "" || len(block.criteria) != 2 || !strings.EqualFold(block.criteria[0], "user") {
		return
	}

	for name := range strings.SplitSeq(block.criteria[1], ",") {
		settings, err := m.askSSHD(ctx, "-C", describeConnection(name))
		if err == nil && settings[methodsKeyword] != wanted {
			report.addFault("%s has no effect: an earlier Match block gives %q the methods %q. Put the exemption before it",
				block.places[methodsKeyword], name, settings[methodsKeyword])
		}
	}
}

// describeConnection returns a value for sshd -C.
func describeConnection(user string) string {
	return "user=" + user + ",host=client.invalid,addr=192.0.2.1"
}

func (b *sshdBlock) changesMethods() bool {
	for _, keyword := range switchByMethod {
		if b.places[keyword] != "" {
			return true
		}
	}
	return b.places[methodsKeyword] != ""
}

func (r *Report) addOfMatchBlock(block *sshdBlock, own *Report) {
	for _, fault := range own.Faults {
		r.addFault("for `Match %s`, %w. %s", strings.Join(block.criteria, " "), fault, adviceForMatchBlock)
	}
	for _, doubt := range own.Unjudged {
		r.addDoubt("%s", doubt)
	}
}

// judgeSSHD reports each list of methods that lacks a factor, and settings with which nobody gets in. place is the
// line that has those lists.
func judgeSSHD(settings sshdSettings, auth stack, place string, report *Report) {
	isOpen := false
	for _, methods := range settings.listWaysIn() {
		who := fmt.Sprintf("%s: with %q, sshd", place, strings.Join(methods, ","))
		ends := listSSHAdmissions(methods, auth)
		report.judgeAdmissions(who, ends, auth.listOwnLines()[0].place)
		isOpen = isOpen || len(ends) > 0
	}

	if !isOpen {
		report.addFault("%s: nobody can sign in with the methods %q, because one is off, or can't pass the auth lines. "+
			"See pam.md", place, settings[methodsKeyword])
	}
}

// listWaysIn returns each list of methods that is enough for sshd, unless one of them is off.
func (s sshdSettings) listWaysIn() (ways [][]string) {
	lists := strings.Fields(s[methodsKeyword])
	if len(lists) == 0 || lists[0] == "any" {
		lists = []string{"publickey", "hostbased", "gssapi-with-mic", passwordMethod, interactiveMethod}
	}

	for _, list := range lists {
		methods := strings.Split(strings.ReplaceAll(list, ":pam", ""), ",")
		isOff := func(method string) bool { return s[switchByMethod[method]] != "yes" }
		if !slices.ContainsFunc(methods, isOff) {
			ways = append(ways, methods)
		}
	}
	return ways
}

func usesPAM(method string) bool { return method == passwordMethod || method == interactiveMethod }

// listSSHAdmissions returns the proof of each way to pass all methods of a list.
func listSSHAdmissions(methods []string, auth stack) []proof {
	ends := []proof{{diversion: "that line"}}
	for i, method := range methods {
		where := situation{
			service: sshdService, isAfterMethod: i > 0 && method == interactiveMethod, hasOneText: method == passwordMethod,
		}

		var next []proof
		for _, before := range ends {
			if !usesPAM(method) {
				before.hasFirstFactor = true
				next = appendOnce(next, before)
				continue
			}

			for _, step := range auth.listAdmissions(where, proof{}) {
				step.hasFirstFactor = step.hasFirstFactor || before.hasFirstFactor
				step.hasCode = step.hasCode || before.hasCode
				step.unknownModule = cmp.Or(step.unknownModule, before.unknownModule)
				next = appendOnce(next, step)
			}
		}
		ends = next
	}
	return ends
}

// inspectRoot says if sshd refuses root only because each way in has a prompt. That is a fault if root has a key.
func (m Machine) inspectRoot(ctx context.Context, general *sshdBlock, report *Report) {
	if slices.Contains(m.Exempt, "root") {
		return
	}
	settings, err := m.askSSHD(ctx, "-C", describeConnection("root"))
	if err != nil {
		report.addDoubt("whether root can sign in, because %v", err)
		return
	}

	needsNoPrompt := func(methods []string) bool { return !slices.ContainsFunc(methods, usesPAM) }
	permission := settings["permitrootlogin"]
	if permission == "no" || slices.ContainsFunc(settings.listWaysIn(), needsNoPrompt) {
		return
	}
	if permission == "yes" { // a verifier can't look an account up
		report.OutOfScope = append(report.OutOfScope, "whether root, who needs a code, has one: try `strongroom connect pam --account root`")
		return
	}

	text := cmp.Or(general.places["permitrootlogin"], sshdConfig) + ": root can no longer sign in over SSH, " +
		`because this value of PermitRootLogin, or its default, refuses the prompt for the code. See "Root" in pam.md`
	if m.mayRootHaveKey(settings) {
		report.addFault("%s", text)
	} else {
		report.Notes = append(report.Notes, text)
	}
}

func (m Machine) mayRootHaveKey(settings sshdSettings) bool {
	for _, keyword := range []string{"authorizedkeyscommand", "trustedusercakeys"} {
		if cmp.Or(settings[keyword], "none") != "none" {
			return true
		}
	}

	root, err := user.Lookup("root")
	if err != nil {
		return true
	}

	home := root.HomeDir
	for file := range strings.FieldsSeq(settings["authorizedkeysfile"]) {
		file = strings.NewReplacer("%h", home, "%u", "root", "%U", "0", "%%", "%").Replace(file)
		if !filepath.IsAbs(file) {
			file = filepath.Join(home, file)
		}
		if info, err := os.Stat(filepath.Join(m.Root, file)); err == nil && info.Size() > 0 {
			return true
		}
	}
	return false
}
