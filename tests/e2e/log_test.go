//go:build e2e

package e2e

import (
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"filippo.io/torchwood"
	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/audit"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/tests/rig"
)

// bundle is the number of entries in a full bundle.
const bundle = 256

// fill makes the log longer than a bundle.
func fill(t *testing.T, x *rig.Tenant) {
	for missing := bundle + 20 - int(x.Rack.Newest(t).Size); missing > 0; missing -= 30 {
		p := x.Person()
		for i := range min(missing, 30) {
			p.Enter(i, rig.Other("000000"))
		}
	}
}

// TestTheLogIsTheSameOnEveryNode: its checkpoints, tiles and bundles have the same bytes, with a certificate and
// without. A client that others wrote reads the whole tree of each node, and proves it against another node's
// checkpoint.
func TestTheLogIsTheSameOnEveryNode(t *testing.T) {
	x := tenant(t)
	r := x.Rack
	fill(t, x)
	head := r.Signed(t, 1, r.Head(t))
	tree := tlog.Tree{N: head.Size, Hash: tlog.Hash(head.Root)}
	ctx := rig.Deadline(t, rig.Patience)
	credentials, err := r.IssueClient(ctx, firmwaresim.Auditor, "", "log")
	rig.Check(t, err)
	private := httpClient(t, credentials)
	for _, path := range resources(head.Size) {
		want, err := r.Public(ctx, 0, head.Tree()+"/"+path)
		rig.Check(t, err)
		for node, c := range r.Chassis {
			public, err := r.Public(ctx, node, head.Tree()+"/"+path)
			_, text := send(ctx, t, private, http.MethodGet, "https://"+c.APIAddr()+"/v1/log/"+head.Tree()+"/"+path,
				nil)
			if err != nil || len(want) == 0 || string(public) != string(want) || text != string(want) {
				t.Errorf("node %d has other bytes at %s: %v", node, path, err)
			}
		}
	}
	for node, c := range r.Chassis {
		if _, err := r.Public(ctx, node, head.Tree()+"/tile/0/x999/999"); err == nil ||
			!strings.Contains(err.Error(), "404") {
			t.Errorf("node %d, a tile that isn't there: %v", node, err)
		}
		if _, err := r.Public(ctx, node, "../v1/cluster"); err == nil {
			t.Errorf("node %d serves the API to everybody", node)
		}
		fetcher, err := torchwood.NewTileFetcher(c.LogURL() + "/" + head.Tree())
		rig.Check(t, err)
		reader, err := torchwood.NewClient(fetcher)
		rig.Check(t, err)
		next := int64(0)
		for position, raw := range reader.AllEntries(ctx, tree, 0) {
			if e, err := audit.ParseEntry(raw); err != nil || position != next ||
				e.Index != next { // the first tree begins with entry 0
				t.Fatalf("node %d, position %d: %+v, %v", node, position, e, err)
			}
			next++
		}
		raw, proof, err := reader.Entry(ctx, tree, head.Size/2)
		if err := errors.Join(reader.Err(), err); err != nil || next != head.Size {
			t.Fatalf("node %d: %d of %d entries, %v", node, next, head.Size, err)
		}
		rig.Check(t, tlog.CheckRecord(proof, head.Size, tree.Hash, head.Size/2, tlog.RecordHash(raw)))
	}
}

// resources are the paths of all tiles and bundles of a tree.
func resources(size int64) (paths []string) {
	for level := 0; size>>(8*level) > 0; level++ {
		count := size >> (8 * level)
		for n := int64(0); n*bundle < count; n++ {
			t := tlog.Tile{H: torchwood.TileHeight, L: level, N: n, W: int(min(bundle, count-n*bundle))}
			paths = append(paths, torchwood.TilePath(t))
			if level == 0 {
				t.L = -1
				paths = append(paths, torchwood.TilePath(t))
			}
		}
	}
	return paths
}

// TestReceipts: an answer comes with the proof of its entry, which anybody checks offline. Any node gives it again, to
// front-ends of the same tenant and about that account only.
func TestReceipts(t *testing.T) {
	x := tenant(t)
	r, ctx := x.Rack, rig.Deadline(t, rig.Patience)
	alice, bob, policy := x.Person(), x.Person(), r.Policy(t)
	phone, stranger := alice.Device(), r.Tenant(t)
	for node, code := range []string{phone.Code(), phone.WrongCode(), phone.WrongCode()} {
		began := time.Now()
		v := alice.Verify(node, wire.Verification{Code: secret(code), Receipt: true})
		if v.Receipt == "" && time.Since(began) >= 3*time.Second { // an answer waits no longer for a checkpoint
			late, err := x.At(node).GetReceipt(ctx, alice.Account, strconv.FormatInt(v.Entry, 10))
			rig.Check(t, err)
			v.Receipt = string(late)
		}
		proved, err := audit.VerifyReceipt(policy, []byte(v.Receipt))
		if err != nil {
			t.Fatalf("node %d: %v\n%s", node, err, v.Receipt)
		}
		e := proved.Entry
		if e.Index != v.Entry || e.Operation != "verify" || e.Outcome != v.Outcome || e.Tenant != x.Name ||
			e.Node != r.Chassis[node].ID() || len(proved.Head.Signed) < audit.Majority(len(r.Chassis)) {
			t.Errorf("node %d answered %+v and proves %+v, signed by %v", node, v, e, proved.Head.Signed)
		}
		entry := strconv.FormatInt(v.Entry, 10)
		for what, get := range map[string]func() ([]byte, error){
			"the front-end": func() ([]byte, error) { return x.At(node+1).GetReceipt(ctx, alice.Account, entry) },
			"an auditor": func() ([]byte, error) {
				return r.Auditor(t).GetLogProof(ctx,
					wire.LogProofQuery{Request: e.Request})
			},
		} {
			raw, err := get()
			rig.Check(t, err)
			if again, err := audit.VerifyReceipt(policy, raw); err != nil || *again.Entry != *e {
				t.Errorf("%s gets the proof of %+v, %v", what, again, err)
			}
		}
		for what, got := range map[string]string{
			"another account": problem(x.At(node).GetReceipt(ctx, bob.Account, entry)),
			"another tenant":  problem(stranger.At(node).GetReceipt(ctx, alice.Account, entry)),
		} {
			if got != "not-found" {
				t.Errorf("a receipt for %s: %q", what, got)
			}
		}
	}
}

// TestTheLogIsSearched by each field: each node finds all entries that match, and no others.
func TestTheLogIsSearched(t *testing.T) {
	x := tenant(t)
	r, ctx := x.Rack, rig.Deadline(t, rig.Patience)
	from := r.Head(t)
	alice, bob := x.Person(), x.Person()
	phone := alice.Device()
	v := alice.Keyed("found-by-its-key").Enter(1, phone.Code())
	time.Sleep(2 * time.Millisecond) // times in the log have milliseconds
	middle := time.Now()
	bob.Enter(2, "000000")
	alice.Enter(0, phone.WrongCode())
	h := r.Since(t, 0, from)
	target := h.Entries[v.Entry-from]
	id := audit.RequestID(target.Actor, "found-by-its-key")
	requestOf := hex.EncodeToString(id[:])
	if target.Request == requestOf {
		t.Error("an entry about an account names its request without salt")
	}
	for i, s := range []struct {
		query wire.LogQuery
		match func(*audit.Entry) bool
	}{
		{wire.LogQuery{}, func(*audit.Entry) bool { return true }},
		{wire.LogQuery{Tenant: x.Name}, func(e *audit.Entry) bool { return e.Tenant == x.Name }},
		{
			wire.LogQuery{Tenant: x.Name, Account: alice.Account},
			func(e *audit.Entry) bool { return e.Account == target.Account },
		},
		{wire.LogQuery{Pseudonym: target.Account}, func(e *audit.Entry) bool { return e.Account == target.Account }},
		{wire.LogQuery{Key: phone.ID}, func(e *audit.Entry) bool { return e.Key == phone.ID }},
		{wire.LogQuery{Subject: "*"}, func(e *audit.Entry) bool { return e.Subject == "*" }},
		{wire.LogQuery{Actor: target.Actor}, func(e *audit.Entry) bool { return e.Actor == target.Actor }},
		{
			wire.LogQuery{Operation: "create-account"},
			func(e *audit.Entry) bool { return e.Operation == "create-account" },
		},
		{
			wire.LogQuery{Operation: "verify", Outcome: wire.Wrong},
			func(e *audit.Entry) bool { return e.Operation == "verify" && e.Outcome == wire.Wrong },
		},
		{
			wire.LogQuery{Tenant: x.Name, Account: alice.Account, RequestOf: requestOf},
			func(e *audit.Entry) bool { return e.Request == target.Request },
		},
		{wire.LogQuery{Request: target.Request}, func(e *audit.Entry) bool { return e.Request == target.Request }},
		{wire.LogQuery{Node: target.Node}, func(e *audit.Entry) bool { return e.Node == target.Node }},
		{
			wire.LogQuery{From: middle.UTC().Format(time.RFC3339Nano)},
			func(e *audit.Entry) bool { return e.Time > middle.UnixMilli() },
		},
		{
			wire.LogQuery{To: middle.UTC().Format(time.RFC3339Nano)},
			func(e *audit.Entry) bool { return e.Time <= middle.UnixMilli() },
		},
	} {
		var want, got []int64
		for _, e := range h.Entries {
			if s.match(e) {
				want = append(want, e.Index)
			}
		}
		q := s.query
		if q.From == "" {
			q.From = strconv.FormatInt(from, 10)
		}
		if q.Limit, q.Order = 3, []string{"newest", "oldest"}[i%2]; i == 0 {
			q.Limit = 100
		}
		operator, err := r.Client(r.Rack.Operator(), r.Chassis[i%3]) // an auditor would need the tenant's names
		rig.Check(t, err)
		t.Cleanup(operator.Close)
		for more := true; more; more = q.Cursor != "" {
			page, err := operator.GetLogEntries(ctx, q)
			rig.Check(t, err)
			for _, text := range page.Entries {
				e, err := audit.ParseEntry([]byte(text))
				rig.Check(t, err)
				if e.Index >= from && e.Index < from+int64(len(h.Raw)) { // others work meanwhile
					got = append(got, e.Index)
				}
			}
			q.Cursor = page.Cursor
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%+v finds %v, want %v", s.query, got, want)
		}
	}
}

// TestTheLogIsFollowed: each entry once and in order, and no checkpoint before the entries that it covers.
func TestTheLogIsFollowed(t *testing.T) {
	alice := tenant(t).Person()
	r := alice.Rack
	policy, next, signed := r.Policy(t), r.Head(t), int64(0)
	v := alice.Enter(2, "000000")
	done := errors.New("it came")
	err := r.Auditor(t).FollowLog(rig.Deadline(t, rig.Patience), next, func(e client.LogEvent) error {
		if e.Entry == nil {
			head, err := policy.Open(e.Checkpoint)
			if err != nil || head.Size > next {
				return fmt.Errorf("a checkpoint of size %d came before entry %d: %w", head.Size, next, err)
			}
			signed = head.Size
		} else if parsed, err := audit.ParseEntry(e.Entry); err != nil || parsed.Index != next || e.Index != next {
			return fmt.Errorf("%s came where entry %d was next: %w", e.Entry, next, err)
		} else {
			next++
		}
		if signed > v.Entry {
			return done
		}
		return nil
	})
	if !errors.Is(err, done) {
		t.Error(err)
	}
}

// TestNoticesAreFollowed on one node after the other, without a gap, and only those of the own tenant.
func TestNoticesAreFollowed(t *testing.T) {
	x := tenant(t)
	alice, stranger := x.Person(), x.Rack.Tenant(t).Person()
	phone := alice.Device()
	var kinds []string
	last, done := "0", errors.New("it came")
	follow := func(node int, until string) {
		t.Helper()
		err := x.At(node).Notices(rig.Deadline(t, rig.Patience), last, func(e client.NoticeEvent) error {
			if e.Notice.Data.Account != alice.Account {
				t.Errorf("the stream has %+v", e)
			}
			kinds, last = append(kinds, e.Notice.Type), e.ID
			if e.Notice.Type == until {
				return done
			}
			return nil
		})
		if !errors.Is(err, done) {
			t.Fatal(err)
		}
	}
	signIn := alice.Begin(1, rig.NewMac)
	stranger.Begin(2, rig.NewMac)
	follow(0, wire.NoticeSignInBegun)
	alice.Decide(2, signIn, phone.Allow(signIn))
	follow(1, wire.NoticeSignInAllowed)
	alice.Decide(0, signIn, phone.Deny(signIn, ""))
	follow(2, wire.NoticeSignInDenied)
	want := []string{
		wire.NoticeCredentialAdded, wire.NoticeSignInBegun, wire.NoticeSignInAllowed,
		wire.NoticeSignInDenied,
	}
	if !slices.Equal(kinds, want) {
		t.Errorf("the notices are %v, want %v", kinds, want)
	}
}
