//go:build e2e

package faults

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// checkOwnersAreAskedToReplace gets a tenant with three exposed accounts. The owner has the exposed device, and a new one.
func checkOwnersAreAskedToReplace(t *testing.T, x *rig.Tenant, owner rig.Person, exposed rig.Device) {
	checkAdviceListsExposed(t, x, exposed)

	smtp, dir := rig.StartMailServer(t), t.TempDir()
	rig.Write(t, dir+"/portal.toml", "url = \"https://2fa.acme.example\"\ncompany = \"ACME\"\nhelp = \"Hal\"\n"+smtp.Table(smtp.SMTPS))
	newcomer := x.Person()
	newcomer.Device()
	rig.Write(t, dir+"/staff.csv", "account,email\n"+owner.Account+",owner@acme.example\n"+newcomer.Account+",new@acme.example\n")
	const enroller = "enroller"
	configs := map[string]string{}
	for _, role := range []string{firmwaresim.Helpdesk, enroller} {
		key, err := x.Rack.IssueClient(t.Context(), role, x.Name, "theft")
		rig.Check(t, err)
		configs[role] = x.Rack.ClientConfig(t, key, "")
	}
	const send = "invite --exposed --file staff.csv --portal-config portal.toml --out exposed.csv --send"
	for _, c := range []struct{ role, args, want string }{
		{firmwaresim.Helpdesk, "report --csv counts", "exposed,On a stolen server,3,75"},
		{firmwaresim.Helpdesk, "report --csv people --group exposed", "," + exposed.ID},
		{enroller, "invite --exposed", "3 have credentials to replace"},
		{enroller, send + " --dry-run", "nobody was mailed"},
		{enroller, send, "1 of 1 mailed now"},
		{enroller, send, "0 of 1 mailed now, and 1 before"},
		{enroller, "invite other --portal-config portal.toml --out exposed.csv", "another kind of invitation"},
	} {
		said := rig.Shell(t, dir, rig.Binary(t)+" account "+c.args+" --client-config "+configs[c.role]+" || echo exit $?")
		if !strings.Contains(said, c.want) {
			t.Errorf("account %s: want %q in:\n%s", c.args, c.want, said)
		}
	}
	mail := smtp.Got(1, "owner@acme.example", "please replace your second factor")
	if t.Log(mail.Body); strings.Count(mail.Body, "- Trusted device") != 1 || strings.Contains(mail.Body, "token") || len(smtp.All()) != 1 {
		t.Errorf("the mails are %+v", smtp.All())
	}
}

// checkAdviceListsExposed runs the commands that the status advises, in a tenant that isn't managed.
func checkAdviceListsExposed(t *testing.T, x *rig.Tenant, exposed rig.Device) {
	r, ctx := x.Rack, t.Context()
	for _, key := range []firmwaresim.Credentials{r.Rack.Operator(), x.Frontend} {
		_, err := r.RunAs(ctx, key, "", "account", "report", "--group", "exposed", "--tenant", x.Name)
		if !strings.Contains(fmt.Sprint(err), "client admit --role helpdesk") {
			t.Errorf("the refusal doesn't name the right key: %v", err)
		}
	}

	var advice string
	rig.Eventually(t, func(ctx context.Context) error {
		seen, err := r.Operator.GetCluster(ctx)
		if err != nil {
			return err
		}
		for _, trouble := range seen.Troubles {
			if trouble.Cause == "secrets-exposed" && trouble.Subject == x.Name {
				advice = strings.ReplaceAll(trouble.Fix, "report-"+x.Name, t.TempDir()+"/key")
				return nil
			}
		}
		return errors.New("the status names no exposed credentials")
	})
	commands := regexp.MustCompile("`strongroom (.*?)`.*`strongroom (.*?)`").FindStringSubmatch(advice)
	if commands == nil {
		t.Fatalf("the advice lacks a command: %s", advice)
	}

	rig.Check(t, r.ApproveCommand(t, strings.Fields(commands[1])...))
	profile := r.ClientConfig(t, r.Rack.Operator(), "")
	listed, err := r.Run(ctx, "", append(strings.Fields(commands[2]), "--client-config", profile)...)
	if err != nil || !strings.Contains(listed, exposed.ID) {
		t.Errorf("the report lacks %s: %v\n%s", exposed.ID, err, listed)
	}
}
