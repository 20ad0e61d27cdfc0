package company

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/text"
)

// installation is a server's work on one request.
type installation struct {
	*part
	request  *request
	settings table
	folder   *folder
	units    unitManager
	reply    reply
}

func answerRequest(ctx context.Context, r *request, units unitManager) reply {
	x := &installation{part: findPart(r.Connector), request: r, units: units}
	err := x.run(ctx)
	if wrong, isAboutSettings := errors.AsType[*config.Error](err); isAboutSettings {
		for _, problem := range wrong.Problems {
			x.reply.Problems = append(x.reply.Problems, problem.Error())
		}
	} else if err != nil {
		x.reply.Error = err.Error()
	}
	return x.reply
}

func (x *installation) run(ctx context.Context) (err error) {
	locked := func(work func(context.Context, serviceState) error) func(context.Context) error {
		return func(ctx context.Context) error { return x.withService(ctx, work) }
	}
	work := map[step]func(context.Context) error{
		stepInspect: x.inspect, stepTry: x.try, stepLookUp: x.lookUp, stepReveal: x.reveal,
		stepStage: x.stage, stepPublish: x.publish, stepSuspend: x.suspendLeavers, stepProve: x.proveKeys,
		stepClose: locked(x.installInterim), stepRetire: locked(x.retireConnector),
		stepActivate: locked(x.activateConnector), stepRoster: x.writeRoster,
	}[x.request.Step]
	if work == nil || x.part == nil {
		return fmt.Errorf("this version of Strongroom can't %s %q", x.request.Step, x.request.Connector)
	}
	if x.settings, err = config.ParseTOML([]byte(x.request.Config)); err != nil {
		return err
	}
	if x.folder, err = findFolder(x.part, x.request.Folder); err != nil {
		return err
	}
	return work(ctx)
}

func (x *installation) note(format string, args ...any) {
	x.reply.Notes = append(x.reply.Notes, fmt.Sprintf(format, args...))
}

func (x *installation) keyFolder(key partKey) client.Folder {
	return client.Folder(x.folder.pathOf(stringAt(x.settings, key.setting)))
}

func (x *installation) inspect(ctx context.Context) (err error) {
	state := serverState{Folder: x.folder.path, PublicKeys: map[string][]byte{}, SecretDigests: map[string]string{}}
	if state.Hostname, err = os.Hostname(); err != nil {
		return err
	}
	if state.Config, err = x.folder.readConfig(x.configFile()); err != nil {
		return err
	}
	for _, key := range x.keys {
		if keys := x.keyFolder(key); x.folder.hasKey(keys) {
			if state.PublicKeys[key.setting], err = keys.PublicKey(); err != nil {
				return err
			}
		}
	}
	for _, s := range listSecrets(x.settings) {
		if secret, err := x.folder.readSecret(s.value); err != nil {
			return err
		} else if secret != "" {
			state.SecretDigests[s.value] = digestOf(secret)
		}
	}
	for _, name := range sortedKeys(x.request.Attachments) {
		if content, err := textfile.ReadBytes(x.folder.pathOf(name), textfile.Small); err != nil || !bytes.Equal(content, x.request.Attachments[name]) {
			state.MissingAttachments = append(state.MissingAttachments, name)
		}
	}
	if state.WebhookSecret, err = x.readWebhookSecret(); err != nil {
		return err
	}
	if state.TokenKeys, err = x.inspectModule(); err != nil {
		return err
	}
	state.IsUnfinished = x.folder.has(x.stagedMark()) || x.folder.has(x.startingMark())
	if state.Journal, err = x.folder.readJournal(x.part); err != nil {
		return err
	}
	if state.Roster, err = x.readRoster(); err != nil {
		return err
	}
	state.Neighbours = x.readNeighbours()
	state.Service, err = x.findServiceState(ctx)
	state.MayRunFormerConfig = state.Service == serviceRunning && x.folder.has(x.startingMark())
	x.reply.State = state
	return err
}

func (x *installation) readNeighbours() map[string]string {
	configs := map[string]string{}
	for _, p := range parts {
		text, errConfig := x.folder.readConfig(p.configFile())
		j, errJournal := x.folder.readJournal(p)
		switch {
		case p == x.part, errConfig != nil, errJournal != nil:
		case !isEdited(text):
			configs[p.Name] = text
		case text == "" && j.Staged != "":
			configs[p.Name] = j.Staged
		}
	}
	return configs
}

// readWebhookSecret returns nothing of a file with another content. The trial reports that file.
func (x *installation) readWebhookSecret() (string, error) {
	path := stringAt(x.settings, x.webhookSetting)
	if path == "" {
		return "", nil
	}
	secret, err := x.folder.readSecret(path)
	secret = strings.TrimSpace(secret)
	if !strings.HasPrefix(secret, webhookSecretPrefix) || !utf8.ValidString(secret) {
		return "", err
	}
	return secret, err
}

func (x *installation) reveal(context.Context) error {
	if !slices.ContainsFunc(listSecrets(x.settings), func(s setting) bool { return s.value == x.request.Reveal }) {
		return fmt.Errorf("%q is not a secret of this connector", x.request.Reveal)
	}
	secret, err := x.folder.readSecret(x.request.Reveal)
	if err != nil {
		return err
	}
	if err := text.CheckUTF8([]byte(secret)); err != nil { // JSON would change its bytes
		return fmt.Errorf("the secret in %s can't be copied: %w, or copy it to the other servers yourself",
			x.folder.pathOf(x.request.Reveal), err)
	}

	x.reply.Secret = secret
	return nil
}

// Two files tell the next run what an interrupted one has left: that the service hasn't read all its files, and that it
// should run. The first one has the journal.
func (p *part) stagedMark() string   { return "." + p.Name + ".staged" }
func (p *part) startingMark() string { return "." + p.Name + ".starting" }

func (x *installation) stage(ctx context.Context) error {
	unlock, err := x.folder.createAndLock()
	if err != nil {
		return err
	}
	defer unlock()

	noteStaged := func(j *journal, _ table) { j.Tenant, j.Staged = x.request.Tenant, x.request.Config }
	if err := x.updateJournal(noteStaged); err != nil {
		return err
	}
	if err := x.writeAttachments(x.folder); err != nil {
		return err
	}
	for _, s := range listSecrets(x.settings) {
		if x.folder.hasSecret(s.value) {
			err = x.folder.giveToConnector(s.value) // root may have copied it from another server
		} else {
			err = x.writeNewSecret(x.folder, s)
		}
		if err != nil {
			return err
		}
	}
	for _, key := range x.keys {
		if err := x.folder.ensureKey(x.keyFolder(key), x.Name, x.request.Authority); err != nil {
			return err
		}
	}
	if err := x.ensureModuleKey(ctx); err != nil {
		return err
	}
	return x.inspect(ctx)
}

func (x *installation) writeAttachments(into *folder) error {
	for name, content := range x.request.Attachments {
		if !filepath.IsLocal(name) {
			return fmt.Errorf("%q is outside the connector's folder", name)
		}
		if err := into.writePublic(name, content); err != nil {
			return err
		}
	}
	return nil
}

// writeNewSecret writes the secret of the request, or else a random one.
func (x *installation) writeNewSecret(into *folder, s setting) error {
	if secret := x.request.Secrets[s.value]; secret != "" {
		return into.writeSecret(s.value, secret)
	}
	if generate := x.findGenerator(s); generate != nil {
		return generate(into, s.value)
	}
	return fmt.Errorf("%s: the server lacks %s", s.place, s.value)
}

// activateConnector has it run with the request's settings and secrets, or else puts the former files back.
func (x *installation) activateConnector(ctx context.Context, service serviceState) (err error) {
	if service.shouldRun() {
		err = x.folder.writePublic(x.startingMark(), nil)
	}
	if err == nil {
		err = x.writeConfigAndSecrets()
	}
	if err != nil {
		return errors.Join(err, x.folder.undo())
	}
	if service.shouldRun() {
		if err := x.startService(ctx); err != nil {
			return errors.Join(err, x.rollBack(ctx))
		}
	}
	if err := x.removeUnusedSecrets(); err != nil {
		return err
	}
	return errors.Join(x.folder.remove(x.stagedMark()), x.folder.remove(x.startingMark()))
}

// formerSuffix marks the copy of a replaced file that can't be made again.
const formerSuffix = ".former"

func (x *installation) writeConfigAndSecrets() error {
	for _, s := range listSecrets(x.settings) {
		if err := x.replaceSecret(s); err != nil {
			return err
		}
	}
	if x.request.KeepsConfig {
		return nil
	}

	name := x.configFile()
	present, err := x.folder.readText(name)
	if err != nil {
		return err
	}
	if present != "" && isEdited(present) {
		if err := x.folder.writeSecret(name+formerSuffix, strings.TrimSpace(present)); err != nil { // a URL in it may have a password
			return err
		}
		x.note("the edited configuration is kept as %s", x.folder.pathOf(name+formerSuffix))
	}
	hint := "`strongroom connect " + x.Name + " example` explains all keys."
	return x.folder.writePublic(name, []byte(addHeader(x.request.Config, hint)))
}

func (x *installation) replaceSecret(s setting) error {
	present, err := x.folder.readSecret(s.value)
	next := x.request.Secrets[s.value]
	if err != nil || next == "" || next == present {
		return err
	}
	if x.findGenerator(s) != nil {
		if err := x.folder.writeSecret(s.value+formerSuffix, present); err != nil {
			return err
		}
		x.note("the former secret is kept as %s; remove it when all works", x.folder.pathOf(s.value+formerSuffix))
	}
	return x.folder.writeSecret(s.value, next)
}
