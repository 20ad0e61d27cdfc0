package company

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"strongroom.internal/appliance/internal/base/config"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/cluster/text"
)

// secretCopy is a secret's file on one server.
type secretCopy struct {
	*instance
	setting
}

func (c secretCopy) nameInFile() string { return cmp.Or(c.sharedNames[c.value], c.value) }
func (c secretCopy) isPassword() bool   { return c.findGenerator(c.setting) == nil }

// isOfClient reports whether a gateway or an application has the secret too.
func (c secretCopy) isOfClient() bool { return strings.Contains(c.place, "clients, ") }

// digest is empty if the server lacks the file.
func (c secretCopy) digest() string { return c.state.SecretDigests[c.value] }

// mustEqualOthers is false where another product may know each server by a secret of its own.
func (c secretCopy) mustEqualOthers() bool { return !c.isPassword() && c.part != radiusPart }

func (all instances) listSecrets() (copies []secretCopy) {
	for _, in := range all {
		for _, s := range listSecrets(in.settings) {
			copies = append(copies, secretCopy{in, s})
		}
	}
	return copies
}

// findOriginal returns the first server of the same connector that has a secret. Only the passwords in [ldap] and [smtp] can come
// from another connector.
func (all instances) findOriginal(c secretCopy) (_ secretCopy, exists bool) {
	for _, other := range slices.Concat(all.of(c.part), all).listSecrets() {
		isShared := c.sharedNames[c.value] != "" && other.sharedNames[other.value] == c.sharedNames[c.value]
		if other.digest() != "" && !other.isRefused && (isShared || other.part == c.part && other.value == c.value) {
			return other, true
		}
	}
	return secretCopy{}, false
}

// findMaker returns the first server that needs a secret which none has.
func (all instances) findMaker(c secretCopy) *instance {
	for _, other := range all.of(c.part).listSecrets() {
		if other.value == c.value && !other.isRefused {
			return other.instance
		}
	}
	return c.instance
}

// shouldCopy reports whether a server gets the original.
func (c secretCopy) shouldCopy(original secretCopy) bool {
	return c.digest() == "" || c.mustEqualOthers() && c.digest() != original.digest()
}

// readSuppliedSecrets reads the files of --secret.
func (r *run) readSuppliedSecrets(flags []string) error {
	var names []string
	for _, c := range r.instances.listSecrets() {
		names = append(names, c.nameInFile())
	}
	slices.Sort(names)
	for _, flag := range flags {
		name, path, hasPath := strings.Cut(flag, "=")
		if !hasPath || !slices.Contains(names, name) { // it isn't quoted: it may be the secret itself
			return term.WithExit(term.ExitUsage, fmt.Errorf("--secret must be NAME=FILE, with one of these names: %s", strings.Join(slices.Compact(names), ", ")))
		}
		secret, err := config.ReadSecretText(path)
		if err != nil {
			return fmt.Errorf("--secret %s: %w", name, err)
		}
		if err := text.CheckUTF8(secret.Reveal()); err != nil {
			secret.Destroy()
			return fmt.Errorf("--secret %s: %s: %w", name, path, err)
		}
		r.supplied[name] = trimLineEnds(string(secret.Reveal()))
		if secret.Destroy(); r.supplied[name] == "" {
			return fmt.Errorf("--secret %s: %s is empty", name, path)
		}
	}
	return nil
}

func trimLineEnds(secret string) string { return strings.TrimRight(secret, "\r\n") }

func (r *run) describeSecretChanges(in *instance) (changes []string) {
	for _, c := range (instances{in}).listSecrets() {
		original, exists := r.instances.findOriginal(c)
		switch supplied := r.supplied[c.nameInFile()]; {
		case supplied != "" && digestOf(supplied) == c.digest():
		case supplied != "", !exists && c.isPassword():
			changes = append(changes, "write "+c.value+" as you give it")
		case !exists && r.instances.findMaker(c) != in:
			changes = append(changes, fmt.Sprintf("copy %s from %s", c.value, r.instances.findMaker(c).server))
		case !exists:
			changes = append(changes, "make "+c.value)
		case c.digest() == "":
			changes = append(changes, fmt.Sprintf("copy %s from %s", c.value, original.server))
		case c.shouldCopy(original):
			changes = append(changes, fmt.Sprintf("replace %s with that of %s", c.value, original.server))
		case c.digest() != original.digest():
			r.Say("warning: %s: %s differs from that of %s. Unless that is meant, remove the wrong one", in, c.value, original.server)
		}
	}
	return append(changes, r.describeFormerSecrets(in)...)
}

// describeFormerSecrets lists the secrets that leave a server. It warns if a new client would get one that lies there.
func (r *run) describeFormerSecrets(in *instance) (changes []string) {
	present, _ := in.readPresentSettings() // a configuration that can't be read names no secret
	known := listRemovableSecrets(present)
	for _, c := range (instances{in}).listSecrets() {
		isKnown := slices.Contains(known, c.value) || slices.Contains(in.state.Journal.Secrets, c.value)
		if c.isOfClient() && !isKnown && c.digest() != "" && r.supplied[c.value] == "" {
			r.Say("warning: %s: the new client %q gets the %s that is there already. "+
				"For a new secret, remove that file",
				in, applicationOf(c.owner), c.value)
		}
	}

	wanted := listRemovableSecrets(withShortPaths(in.settings, in.state.Folder))
	for _, name := range known {
		if !slices.Contains(wanted, name) {
			changes = append(changes, "delete "+name+", unless another configuration there names it")
		}
	}
	return changes
}

// gatherSecrets sets in.secrets. A plan copies nothing between servers, and asks only on a terminal, so a password may stay missing.
func (r *run) gatherSecrets(ctx context.Context, in *instance, next step) (missing []string, err error) {
	for _, c := range (instances{in}).listSecrets() {
		original, exists := r.instances.findOriginal(c)
		switch name := c.nameInFile(); {
		case in.secrets[c.value] != "":
		case r.supplied[name] != "":
			in.secrets[c.value] = r.supplied[name]
		case next == stepTry && !c.isPassword(): // a throwaway one will do
		case exists && c.shouldCopy(original) && !r.isDryRun && !in.isRefused:
			var answer reply
			answer, err = r.send(ctx, original.instance, request{Step: stepReveal, Reveal: original.value})
			in.secrets[c.value] = answer.Secret
		case c.digest() != "" || !c.isPassword():
		case r.isDryRun && (!term.IsTerminal(r.In) || r.Yes):
			missing = append(missing, name)
		default:
			in.secrets[c.value], err = r.askForPassword(c)
		}
		if err != nil {
			return nil, err
		}
	}
	return missing, nil
}

var passwordPrompts = map[string]string{
	"ldap: bind_password_file": "Password for the directory",
	"smtp: password_file":      "Password for the mail server",
	"smtp: oauth: secret_file": "Client secret of the application",
}

// askForPassword asks once for each name.
func (r *run) askForPassword(c secretCopy) (string, error) {
	name := c.nameInFile()
	if r.typed[name] != "" {
		return r.typed[name], nil
	}
	flag := "--secret " + name + "=FILE"
	if c.key == "service_account_file" { // it has several lines
		return "", fmt.Errorf("no server has %s; give %s", name, flag)
	}
	prompt := passwordPrompts[c.place]
	if c.sharedNames[c.value] == "" {
		prompt = "Password in " + name
	}
	typed, err := r.WireSecret(prompt)
	if err != nil {
		return "", fmt.Errorf("%w; give %s", err, flag)
	}
	r.typed[name] = typed.Reveal()
	return r.typed[name], nil
}
