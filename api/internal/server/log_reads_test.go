package server

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
	"strongroom.internal/cluster/audit/index"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
)

func TestEachKindOfReadIsLogged(t *testing.T) {
	r := newRig(t)
	_, tenant, entry := r.logged(t, "")
	reader, siem, ctx := r.client(t, "auditor/"+tenant), r.client(t, "auditor/siem-"+tenant), t.Context()
	record, err := reader.GetLogEntries(ctx, wire.LogQuery{Export: wire.ExportBegin, From: "2026-01-01"})
	if err != nil {
		t.Fatal(err)
	}
	problem(t, errorOf(reader.GetLogEntries(ctx, wire.LogQuery{Export: wire.ExportBegin, From: "1 alice 1"})), "invalid")
	trees, err := r.LogTrees(ctx)
	for _, err := range []error{
		err,
		errorOf(siem.GetLogEntries(ctx, wire.LogQuery{From: fmt.Sprint(record.Export.Entry), Order: "oldest", Limit: 1})),
		errorOf(reader.GetLogEntries(ctx, wire.LogQuery{From: "2", Order: "oldest", Limit: 3})),
		errorOf(reader.GetLogEntries(ctx, wire.LogQuery{Pseudonym: "alice"})),
		errorOf(reader.GetLogProof(ctx, wire.LogProofQuery{Entry: &entry})),
		errorOf(reader.LogResource(ctx, trees[0].Tree, "tile/entries/000.p/2")),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	findReads := func(auditor string) []node.LogFound {
		page, _ := r.SearchLog(ctx, node.LogQuery{Query: index.Query{Operation: audit.OpReadLog, Actor: "spiffe://test/auditor/" + auditor}})
		return page.Found
	}
	endings := map[string]string{
		"export": "from 2026-01-01 to the end", "range": "between 2 and 4", "search": "Z", "download": "between 0 and 1",
		"proof": fmt.Sprintf("between %d and %d", entry, entry),
	}
	until(t, "all reads are logged", func() bool { return len(findReads(tenant)) == len(endings) })
	for _, found := range findReads(tenant) {
		e, err := audit.ParseEntry(found.Entry)
		if err != nil {
			t.Fatal(err)
		}
		if kind, _, _ := strings.Cut(e.Detail, ","); endings[kind] == "" || !strings.HasSuffix(e.Detail, endings[kind]) || e.Subject != "" {
			t.Errorf("unexpected: %s", found.Entry)
		}
	}
	if len(findReads("siem-"+tenant)) > 0 {
		t.Error("reading the record of a read has made another one")
	}
}

// records is a state without a node.
type records map[string][]byte

func (r records) Get(key []byte) ([]byte, error) { return r[string(key)], nil }

func (r records) Scan(prefix, from []byte, fn func(key, value []byte) bool) error {
	for _, key := range slices.Sorted(maps.Keys(r)) {
		if strings.HasPrefix(key, string(prefix)) && key >= string(from) && !fn([]byte(key), r[key]) {
			break
		}
	}
	return nil
}

func TestNamesComeOnceAndOnlyOfGrantedAccounts(t *testing.T) {
	create := &account.Command{Time: 1, Salt: make([]byte, account.SaltSize), Create: &account.Create{}}
	created := account.Apply(account.Policy{Level: account.NewestLevel}, nil, create).Next
	guessed := &account.State{Version: created.Version, Phantom: true, Salt: created.Salt, Time: created.Time}
	state := records{}
	var want, got []string
	for _, tenant := range []string{"first", "not-granted", "second"} {
		for i := range 2500 {
			name := fmt.Sprintf("person/%04d", i)
			state["a/"+tenant+"\x00"+name], state["a/"+tenant+"\x00"+name+"-guessed"] = account.EncodeState(created), account.EncodeState(guessed)
			if tenant != "not-granted" {
				want = append(want, tenant+" "+name)
			}
		}
	}
	source := namesSource{state: machine.State{Reader: state}, tenants: []string{"first", "second"}}
	for cursor := ""; cursor != "" || got == nil; {
		names, next, err := source.readBatch(cursor)
		if err != nil || strings.Contains(next, "guessed") || next == cursor {
			t.Fatalf("after %q comes %q, %v", cursor, next, err)
		}
		for _, name := range names {
			got = append(got, name.Tenant+" "+name.Account)
		}
		cursor = next
	}
	if !slices.Equal(got, want) {
		t.Errorf("%d names, want %d", len(got), len(want))
	}
}
