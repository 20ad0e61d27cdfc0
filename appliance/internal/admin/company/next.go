package company

import (
	"fmt"
	"strings"

	"strongroom.internal/api/wire"
)

// withComment makes a line for a shell.
func withComment(command, comment string) string { return command + "    # " + comment }

func describeApproval(p *wire.Proposal) string {
	return withComment("strongroom proposal approve "+p.ID, fmt.Sprintf("other operators: %d more", p.Needed-len(p.ApprovedBy)))
}

// commandOn is what an operator types to run a command where a connector's files are.
func (r *run) commandOn(in *instance, command string) string {
	if r.settings.Folder != "" {
		return in.server.commandAsUser(command)
	}
	return in.server.commandAsRoot(command)
}

// connectorCommand runs the connector, with more words, as its own user.
func (r *run) connectorCommand(in *instance, words ...string) string {
	command := strings.Join(append([]string{"strongroom connect", in.Name}, words...), " ")
	if r.settings.Folder != "" {
		return r.commandOn(in, command+" --config "+in.server.quotePath(in.configPath()))
	}
	return r.commandOn(in, "runuser -u strongroom-"+in.Name+" -- "+command)
}

func (r *run) startCommand(in *instance) string {
	if in.state.Service == serviceUnmanaged {
		return r.connectorCommand(in)
	}
	return r.commandOn(in, "systemctl enable --now "+in.unit())
}

func (r *run) showFileCommand(in *instance, name string) string {
	return r.commandOn(in, "cat "+in.server.quotePath(resolvePath(in.state.Folder, name)))
}

// describeNewClientSecrets has a command for each secret that a new gateway or application needs.
func (r *run) describeNewClientSecrets(changed instances) (lines []string) {
	for _, c := range changed.listSecrets() {
		if original, _ := r.instances.findOriginal(c); c.isOfClient() && original.instance == c.instance && !strings.Contains(c.state.Config, c.value) {
			client := applicationOf(c.owner)
			lines = append(lines, withComment(r.showFileCommand(c.instance, c.value), fmt.Sprintf("the secret for %+q", client)))
		}
	}
	return lines
}
