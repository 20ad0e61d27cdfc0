package health

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"strings"
	"testing"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

// causesOf are the causes, and ! after the critical ones.
func causesOf(all []wire.Trouble) string {
	var causes []string
	for _, t := range all {
		causes = append(causes, t.Cause+map[string]string{"critical": "!", "warning": ""}[t.Severity])
	}
	return strings.Join(causes, " ")
}

func TestTroubleRules(t *testing.T) {
	now := time.Date(2026, 12, 10, 0, 0, 0, 0, time.UTC)
	in := func(days int) time.Time { return now.AddDate(0, 0, days) }
	at := func(days int) account.Time { return account.Time(in(days).UnixMilli()) }
	const web, auditor = "spiffe://test/tenant/acme/frontend/web", "spiffe://test/auditor/ada"
	one := func(identity string, state machine.ClientState, ends, admitted int, inUse bool) []clientFacts {
		client := machine.Client{Identity: identity, Key: [32]byte{1}, Ends: at(ends), RenewUntil: at(admitted)}
		client.Suspended = state == machine.ClientSuspended
		return []clientFacts{{client, state, inUse}}
	}
	ofSuspendedTenant := func(ends int) []clientFacts {
		clients := one(web, machine.ClientSuspended, ends, 99, true)
		clients[0].Suspended = false
		return clients
	}
	restore, yesterday := account.Epoch{Number: 2, Gap: at(-1)}, []refusedKey{{name: web, at: in(-1)}}
	for name, c := range map[string]struct {
		facts facts
		want  string
	}{
		"all is well":            {facts{clients: one(web, machine.ClientWorking, 6, 22, true)}, ""},
		"an expired auditor":     {facts{clients: one(auditor, machine.ClientExpired, -40, 99, true)}, "client-expired"},
		"a guest has left":       {facts{clients: one(auditor, machine.ClientAdmissionEnded, -1, -1, false)}, ""},
		"a stranger":             {facts{refused: []refusedKey{{at: now}}}, "clients-refused"},
		"a stranger, yesterday":  {facts{refused: yesterday, clients: one(web, machine.ClientWorking, 4, 99, true)}, ""},
		"lost in a restore":      {facts{refused: yesterday, epoch: restore, clients: one(web, machine.ClientWorking, 4, 99, true)}, "clients-refused!"},
		"admitted again":         {facts{refused: yesterday, epoch: restore, clients: one(web, machine.ClientWorking, 7, 99, true)}, ""},
		"renewed a moment later": {facts{refused: []refusedKey{{name: web, at: now}}, clients: one(web, machine.ClientWorking, 7, 99, true)}, ""},
		"claims a client's name": {facts{refused: []refusedKey{{name: web, at: now}}, clients: one(web, machine.ClientWorking, 6, 99, true)}, "clients-refused"},
		"admitted after backup":  {facts{refused: []refusedKey{{name: web, at: now}, {name: web, at: now}}, epoch: restore}, "clients-refused"},
		"keeps its old key":      {facts{refused: []refusedKey{{name: web, at: now, proven: true}, {name: web, at: now}}, clients: one(web, machine.ClientWorking, 6, 99, true)}, "clients-refused!"},
		"suspended instead":      {facts{refused: yesterday, epoch: restore, clients: one(web, machine.ClientSuspended, 4, 99, true)}, ""},
		"tenant is suspended":    {facts{clients: ofSuspendedTenant(4)}, "service-down!"},
		"tenant is long closed":  {facts{clients: ofSuspendedTenant(-1)}, ""},
		"codes are under way":    {facts{waiting: []waitingNotices{{tenant: "acme", to: machine.ToGateway, since: now}}}, ""},
		"codes wait":             {facts{waiting: []waitingNotices{{tenant: "acme", to: machine.ToGateway, since: in(-1)}}}, "codes-undelivered!"},
		"notices wait":           {facts{waiting: []waitingNotices{{tenant: "acme", to: machine.ToFrontend, since: in(-1)}}}, "notices-wait"},
		"certificate ends":       {facts{Outlook: node.Outlook{CertificateEnds: in(89)}}, "certificate-ends"},
		"certificate expired":    {facts{Outlook: node.Outlook{CertificateEnds: now}}, "certificate-ends!"},
		"authority ends":         {facts{authorityEnds: in(89)}, "authority-ends"},
		"authority is past it":   {facts{authorityEnds: in(-1)}, ""},
		"disk lasts 47 days":     {facts{freeBytes: 20 << 30, diskBytes: 40 << 30, entriesPerDay: 1e6}, ""},
		"disk lasts 23 days":     {facts{freeBytes: 20 << 30, diskBytes: 40 << 30, entriesPerDay: 2e6}, "disk-low"},
		"disk has 5 % free":      {facts{freeBytes: 2 << 30, diskBytes: 40 << 30}, "disk-low"},
		"disk is full":           {facts{freeBytes: 1 << 20, diskBytes: 40 << 30, minFreeBytes: 256 << 20}, "disk-low!"},
		"disk lasts 2 days":      {facts{freeBytes: 20 << 30, diskBytes: 40 << 30, entriesPerDay: 2e7}, "disk-low!"},
		"disk nears its limit":   {facts{freeBytes: 19 << 30, diskBytes: 40 << 30, minFreeBytes: 10 << 30}, "disk-low!"},
		"disk has twice that":    {facts{freeBytes: 20 << 30, diskBytes: 40 << 30, minFreeBytes: 10 << 30}, ""},
		"log is unsigned":        {facts{unsigned: in(-1)}, "log-unsigned!"},
		"archive is on time":     {facts{archivers: []machine.Archiver{{Due: at(1)}}}, ""},
		"archive is behind":      {facts{archivers: []machine.Archiver{{Due: at(-1)}}}, "archive-behind"},
		"keeper is on time":      {facts{retention: retentionFacts{keepers: []machine.KeeperStatus{{Signed: at(-2)}}}}, ""},
		"keeper is behind": {
			facts{retention: retentionFacts{keepers: []machine.KeeperStatus{{Signed: at(-4)}}}}, "keeper-behind",
		},
		"keeper has lost days": {
			facts{retention: retentionFacts{keepers: []machine.KeeperStatus{{Signed: at(0), Copy: machine.CopyIncomplete}}}},
			"keeper-copy",
		},
		"deletion is on time":   {facts{retention: retentionFacts{keepDays: 90, oldest: in(-92)}}, ""},
		"deletion is overdue":   {facts{retention: retentionFacts{keepDays: 90, oldest: in(-94)}}, "deletion-stalled"},
		"deletion and restore":  {facts{retention: retentionFacts{state: machine.DeletionRestored}}, "deletion-stalled"},
		"witness stumbles":      {facts{witnesses: []node.WitnessTrouble{{Since: now}}}, ""},
		"witness is away":       {facts{witnesses: []node.WitnessTrouble{{Since: in(-1)}}}, "witness-fails"},
		"witness and New Year":  {facts{witnesses: []node.WitnessTrouble{{Since: now, Next: true}}}, "witness-fails"},
		"a TPM at its own pace": {facts{moduleCheck: time.Second, hasTPM: true}, ""},
		"a TPM that is held up": {facts{moduleCheck: 2 * time.Second, hasTPM: true}, "module-slow"},
		"slow, and late":        {facts{moduleCheck: time.Second, clockOffset: -time.Second}, "module-slow clock-off"},
		"no time server":        {facts{machineFaults: []string{"no time server"}}, "machine-fault"},
		"a task keeps failing":  {facts{upkeep: []node.UpkeepFailure{{Task: "counting"}}}, "upkeep-fails"},
		"many steps":            {facts{clockSteps: -100 * time.Second}, "clock-steps"},
		"a node is the safe":    {facts{onSafe: []machine.Member{{ID: "n1"}}}, "node-is-safe!"},
		"software":              {facts{software: []machine.SoftwareModule{{Node: "n1"}, {Node: "n2"}}}, "software-module"},
		"acknowledged software": {facts{software: []machine.SoftwareModule{{Node: "n1", Acknowledged: true}}}, ""},
		"an attack":             {facts{guessed: 1, Outlook: node.Outlook{Locked: 10}}, "guessing accounts-locked"},
	} {
		c.facts.now = now
		if got := causesOf(c.facts.findTroubles()); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestSlowModuleIsBlamedOnARotationOnlyDuringOne(t *testing.T) {
	for _, isSpreading := range []bool{false, true} {
		troubles := checkModuleLatency(&facts{moduleCheck: time.Second, rotation: rotationFacts{isSpreading: isSpreading}})
		if len(troubles) != 1 || strings.Contains(troubles[0].Fix, "rotation") != isSpreading {
			t.Errorf("during a rotation: %t; the troubles are %+v", isSpreading, troubles)
		}
	}
}

func TestAScannerPushesNoClientOutOfTheRefusedKeys(t *testing.T) {
	const lost, served = "spiffe://test/tenant/acme/frontend/lost", "spiffe://test/tenant/acme/frontend/served"
	k, now := &refusedKeys{}, time.Now()
	isIdentity := func(name string) bool { return strings.HasPrefix(name, "spiffe://test/") }
	refuse := func(key, name string, at time.Time) {
		k.record(&x509.Certificate{RawSubjectPublicKeyInfo: []byte(key), Subject: pkix.Name{CommonName: name}}, isIdentity, at)
	}
	k.served.Keep([]byte("served"), servedKey{served, now})
	refuse("lost", lost, now)
	refuse("lost", "client", now)
	refuse("served", "client", now)
	for i := range 3 * maxRefusedKeys {
		refuse(fmt.Sprint(i), "scanner", now)
	}
	if all := k.list(); len(all) != maxRefusedKeys || all[0].name != lost || all[0].proven || all[1].name != served || !all[1].proven {
		t.Errorf("%d keys, first %+v", len(all), all[:2])
	}
	refuse("served", "client", now.Add(oneDay))
	if last := k.list()[maxRefusedKeys-1]; last.proven {
		t.Errorf("a stolen key pages people for ever: %+v", last)
	}
}
