//go:build e2e

package compat

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/tests/rig"
)

var (
	helpUsage    = regexp.MustCompile(`(?m)^Usage:\n  (.*)`)
	helpAliases  = regexp.MustCompile(`(?m)^Aliases:\n  (.*)`)
	helpFlag     = regexp.MustCompile(`(?m)^  (?:(-\w),|   ) (--[\w-]+)(?: (\S+))?(?:  |$)`)
	helpCommand  = regexp.MustCompile(`(?m)^  ([a-z][\w-]*) +\S`)
	requiredFlag = regexp.MustCompile(`(?m)^--[\w-]+`)
)

// observeCommands walks the help of each program. Then it asks for what the baseline has and the help doesn't:
// hiding a command or a flag breaks nobody.
func observeCommands(t *testing.T, p *product, known facts) facts {
	f := facts{}
	for _, program := range []string{"strongroom", "strongroom-module", "strongroom-verify", "firmware-sim"} {
		p.describe(t, f, program)
	}
	for _, subject := range slices.Sorted(maps.Keys(known)) {
		if _, seen := f[subject]; seen {
			continue
		}
		command, _, isFlag := strings.Cut(subject, " --")
		if _, exists := f[command]; isFlag && exists {
			// A flag that takes a value takes the first --help.
			if out, _ := p.run(t, "", subject+" --help --help"); !strings.Contains(out, "unknown flag") {
				f.add(subject, known[subject]...)
			}
		} else if !isFlag && p.usage(t, command) != p.usage(t, parent(command)) { // an unknown command gets its parent's help
			p.describe(t, f, command)
		}
	}
	return f
}

func parent(command string) string { return command[:strings.LastIndex(command, " ")] }

func (p *product) usage(t *testing.T, command string) string {
	t.Helper()
	help, code := p.run(t, "", command+" --help")
	if code != 0 {
		return p.usage(t, parent(command))
	}
	return helpUsage.FindString(help)
}

// describe adds a command, its flags, its aliases and the commands under it.
func (p *product) describe(t *testing.T, f facts, command string) {
	t.Helper()
	help, _ := p.run(t, "", command+" --help")
	at := helpUsage.FindStringSubmatchIndex(help)
	if at == nil {
		t.Fatalf("%s --help shows no usage:\n%s", command, help)
	}
	f.add(command, argumentLimits(strings.Fields(help[at[2]:at[3]])[len(strings.Fields(command)):])...)
	_, help, _ = strings.Cut(help[at[1]:], "\n\n")
	commands, flags, _ := strings.Cut("\n"+help, "\nFlags:\n")
	for _, m := range helpFlag.FindAllStringSubmatch(flags, -1) {
		if m[3] == "" {
			m[3] = "bool"
		}
		f.add(command+" "+m[2], "type "+m[3])
		if m[1] != "" {
			f.add(command+" "+m[2], "shorthand "+m[1])
		}
	}
	// Completion of an empty word offers the flags that are required.
	program, rest, _ := strings.Cut(command, " ")
	offered, _ := p.run(t, "", program+" __complete "+rest+` ""`)
	for _, name := range requiredFlag.FindAllString(offered, -1) {
		f.add(command, "requires "+name)
	}
	var next []string
	if m := helpAliases.FindStringSubmatch(commands); m != nil {
		for alias := range strings.SplitSeq(m[1], ", ") {
			next = append(next, parent(command)+" "+alias)
		}
	}
	for section := range strings.SplitSeq(strings.TrimPrefix(commands, "\n"), "\n\n") {
		// The other sections list commands. Examples can have empty lines.
		if !strings.HasPrefix(section, "Aliases:") && !strings.HasPrefix(section, "Examples:") && !strings.HasPrefix(section, " ") {
			for _, m := range helpCommand.FindAllStringSubmatch(section, -1) {
				next = append(next, command+" "+m[1])
			}
		}
	}
	for _, c := range next {
		if _, seen := f[c]; !seen {
			p.describe(t, f, c)
		}
	}
}

// argumentLimits reads the words of a usage line: [WORD] is optional, and WORD... repeats.
func argumentLimits(words []string) []string {
	least, most := 0, 0
	for _, word := range words {
		if word == "[flags]" || word == "[command]" || strings.HasPrefix(strings.TrimPrefix(word, "["), "-") {
			break
		}
		if most++; word[0] != '[' {
			least++
		}
		if strings.Contains(word, "...") {
			return []string{fmt.Sprint("minArguments ", least)}
		}
	}
	return []string{fmt.Sprint("minArguments ", least), fmt.Sprint("maxArguments ", most)}
}

func TestArgumentLimitsFollowTheUsageLine(t *testing.T) {
	for usage, want := range map[string]string{
		"[flags]":                    "minArguments 0, maxArguments 0",
		"NAME [ID] --out FILE":       "minArguments 1, maxArguments 2",
		"TENANT [NAME=VALUE...]":     "minArguments 1",
		"TENANT FILE... [--dry-run]": "minArguments 2",
	} {
		if got := strings.Join(argumentLimits(strings.Fields(usage)), ", "); got != want {
			t.Errorf("%s: got %s, want %s", usage, got, want)
		}
	}
}

// exits are command lines that end in each way that a script can tell apart. They run in a folder with these files:
// verifier.toml and auditor.toml for the node, down.toml for an address where nobody listens, and the log's policy.
var exits = []string{
	"strongroom version",
	"strongroom no-such-command",
	"strongroom version --no-such-flag",
	"strongroom audit verify export",
	"strongroom config check --config missing.toml",
	"strongroom serve --config missing.toml",
	"strongroom module run --config missing.toml",
	"strongroom connect radius --config missing.toml",
	"strongroom connect lemonldap --config missing.toml",
	"strongroom connect siem --config missing.toml",
	"strongroom connect directory --config missing.toml",
	"strongroom connect helpdesk --config missing.toml",
	"strongroom connect portal --config missing.toml",
	"strongroom connect privacyidea --config missing.toml",
	"strongroom connect sms --config missing.toml",
	"strongroom connect agent --config missing.toml",
	"strongroom connect agent check --config agent-down.toml",
	"strongroom connect agent check --config agent-down.toml --offline",
	"strongroom connect plan --offline --file missing.toml",
	"strongroom cluster status --client-config auditor.toml",
	"strongroom cluster status --client-config down.toml --timeout 100ms",
	"strongroom cluster status --strict --client-config auditor.toml",
	"strongroom cluster status --strict --client-config down.toml --timeout 100ms",
	"strongroom health --client-config auditor.toml",
	"strongroom health --client-config down.toml --timeout 100ms",
	"strongroom account verify nobody --client-config verifier.toml",
	"strongroom audit export --out export --policy policy --client-config auditor.toml",
	"strongroom audit verify export --policy policy",
	"strongroom audit verify missing --policy policy",
	"strongroom audit receipt policy --policy policy",
	"strongroom audit report export --policy policy --out report.html",
	"strongroom audit report export --policy policy --out report.pdf",
	"strongroom-verify report export --policy policy --out report.csv",
	"strongroom audit report export --policy policy --to 2200-01-01 --out incomplete.html",
	"strongroom-verify report export --policy policy --to 2200-01-01 --out incomplete.csv",
	"strongroom-verify report missing --policy policy --out report.jsonl",
	"strongroom-verify verify export --policy policy",
	"strongroom-verify verify export --policy policy --require-complete --from 2020-01-01 --to 2200-01-01",
	"strongroom-verify verify missing --policy policy",
	"strongroom-verify receipt policy --policy policy",
	"strongroom-verify verify export",
	"firmware-sim --help",
	"firmware-sim no-such-command",
	"firmware-sim status --rack missing",
}

func observeExits(t *testing.T, p *product, _ facts) facts {
	dir, ctx := t.TempDir(), rig.Deadline(t, rig.Patience)
	for role, tenant := range map[string]string{"verifier": p.tenant, "auditor": ""} {
		credentials, err := p.rack.IssueClient(ctx, role, tenant, "test")
		rig.Check(t, err)
		rig.Check(t, os.Rename(p.rack.ClientConfig(t, credentials, ""), filepath.Join(dir, role+".toml")))
	}

	nodeIsDown := strings.NewReplacer(p.rack.Chassis[0].APIAddr(), rig.FreeAddress(t))
	rig.Write(t, filepath.Join(dir, "down.toml"), nodeIsDown.Replace(read(t, dir, "auditor.toml")))
	socket := fmt.Sprintf("socket = %q\n", filepath.Join(dir, "agent.sock"))
	rig.Write(t, filepath.Join(dir, "agent-down.toml"), nodeIsDown.Replace(read(t, dir, "verifier.toml"))+socket)

	log, err := p.rack.Auditor(t).GetLog(ctx)
	rig.Check(t, err)
	rig.Write(t, filepath.Join(dir, "policy"), log.Policy)
	p.rack.Signed(t, 0, p.rack.Head(t))
	f := facts{}
	for _, line := range exits {
		out, code := p.run(t, dir, line)
		t.Logf("%s: exit %d: %.120q", line, code, out)
		f.add(line, fmt.Sprint("exit ", code))
	}
	return f
}
