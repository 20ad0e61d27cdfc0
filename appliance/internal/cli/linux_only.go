package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/node/safe"
)

// linuxOnly lists the commands that the programs for Windows and macOS refuse, with all their subcommands.
var linuxOnly = []struct {
	why      string
	commands []string
	flag     string // if it is set, they are refused only with this flag
}{
	{why: "it works on a node, with its module or with systemd", commands: []string{
		"setup", "config", "module", "pair", "init", "join", "restore", "serve", "clock", safe.IdentifyCommand,
	}},
	{why: "it opens the safe", commands: []string{
		"ceremony", "cluster create", "cluster restore", "key rotate", "key copy", safe.OfficerCommand, safe.TakeCommand, safe.CheckCommand,
		safe.AskCommand, "node recovery-key",
	}},
	{why: "it opens the safe", commands: []string{"backup verify"}, flag: "safe"},
	{why: "connectors run as Linux services", commands: []string{"connect"}},
	{why: "it runs a node (the container image has it too)", commands: []string{"dev"}},
	{why: "it locks a journal", commands: []string{"account import"}},
	{why: "it locks the file of links", commands: []string{"account invite", "account reset"}, flag: "out"},
}

// refuseLinuxOnlyCommands makes them fail before they ask or change anything.
func refuseLinuxOnlyCommands(root *cobra.Command) {
	for _, row := range linuxOnly {
		for _, name := range row.commands {
			c, _, _ := root.Find(strings.Fields(name)) // a test checks the names
			refuseCommand(c, row.flag, row.why)
		}
	}
}

func refuseCommand(c *cobra.Command, flag, why string) {
	what, checkArgs := c.CommandPath(), c.Args
	if flag == "" {
		c.Short += " (only on Linux)"
	} else {
		what += " --" + flag
	}
	c.Args = func(c *cobra.Command, args []string) error {
		if flag != "" && !c.Flags().Changed(flag) {
			return checkArgs(c, args)
		}
		return term.WithExit(term.ExitUsage, fmt.Errorf("`%s` runs only on Linux, because %s; nothing was done", what, why))
	}
	for _, sub := range c.Commands() {
		refuseCommand(sub, flag, why)
	}
}
