package machine

import (
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/mod/sumdb/tlog"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/audit"
)

func keeperKey(name string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(name))
	return ed25519.NewKeyFromSeed(seed[:])
}

func keeperNamed(name string) Keeper {
	return Keeper{Name: name, Key: [ed25519.PublicKeySize]byte(keeperKey(name).Public().(ed25519.PublicKey))}
}

func startDeleting(first, second string) *Command {
	return &Command{StartDeleting: &StartDeleting{KeepDays: 90, Keepers: []Keeper{keeperNamed(first), keeperNamed(second)}}}
}

// keptLog is a cluster with the keepers a and b, 90 days of retention, and one bundle on each of the days 1 to 4.
// It is day 92, so the first two bundles are old enough.
type keptLog struct {
	memory
	t         *testing.T
	operators council
	now       account.Time
	entries   [][]byte
	hashes    []tlog.Hash
}

const keptSize, oldSize = 4 * bundleSize, 2 * bundleSize

func newKeptLog(t *testing.T) *keptLog { return newKeptLogAtLevel(t, account.NewestLevel) }

func newKeptLogAtLevel(t *testing.T, level uint32) *keptLog {
	l := &keptLog{t: t, now: 92 * dayLength}
	l.memory, l.operators = foundedAtLevel(t, level)
	for i := range int64(keptSize) {
		entry := audit.Entry{Index: i, Time: int64(timeOfEntry(i)), Operation: "remark", Outcome: "done"}
		l.entries = append(l.entries, entry.AppendJSON(nil))
		hashes, err := tlog.StoredHashes(i, l.entries[i], l)
		l.check(err)
		l.hashes = append(l.hashes, hashes...)
	}

	l.Set([]byte(checkpointPrefix+"2026"), Encode(Checkpoint{Tree: "2026", Size: keptSize, Root: l.rootAt(keptSize)}))
	l.decide(startDeleting("a", "b"), "alice", "bob")
	return l
}

func timeOfEntry(position int64) account.Time { return account.Time(position/bundleSize+1) * dayLength }

func (l *keptLog) check(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *keptLog) ReadHashes(indexes []int64) (hashes []tlog.Hash, _ error) {
	for _, i := range indexes {
		hashes = append(hashes, l.hashes[i])
	}
	return hashes, nil
}

func (l *keptLog) rootAt(size int64) tlog.Hash {
	root, err := tlog.TreeHash(size, l)
	l.check(err)
	return root
}

func (l *keptLog) open(name string, act Command) account.Outcome {
	return l.apply(l.t, Command{Time: l.now, Propose: &Propose{ID: idOf(name), By: "alice", Until: l.now + dayLength, Act: act}})
}

func (l *keptLog) decide(act *Command, operators ...string) Proposal {
	name := fmt.Sprint(l.count(proposalPrefix))
	l.open(name, *act)
	p, _, err := State{l.memory}.Proposal(idOf(name))
	l.check(err)

	for _, name := range operators {
		l.approve(l.t, l.operators, name, p)
	}
	return p
}

// sign has a keeper sign for the whole tree, after any changes to its statement.
func (l *keptLog) sign(keeper string, changes ...func(*LogCopy)) account.Outcome {
	c := LogCopy{Keeper: keeperNamed(keeper).Key, Tree: "2026", Size: keptSize, Root: l.rootAt(keptSize), Verified: l.now}
	for _, change := range changes {
		change(&c)
	}
	copy(c.Signature[:], ed25519.Sign(keeperKey(keeper), c.Text(audit.Origin("", c.Tree))))

	proof, err := tlog.ProveTree(keptSize, c.Size, l)
	l.check(err)
	return l.apply(l.t, Command{Time: l.now, RecordCopy: &RecordCopy{Copy: c, Proof: audit.TreeProof(proof)}})
}

func (l *keptLog) prove(position int64) Prune {
	path, err := tlog.ProveRecord(keptSize, position-1, l)
	l.check(err)
	proof := &EntryProof{Entry: l.entries[position-1], Path: audit.TreeProof(path)}
	return Prune{Tree: "2026", Position: position, Last: timeOfEntry(position - 1), Proof: proof}
}

func (l *keptLog) expectExpiry(what string, entries Prune, wantPruned int64) {
	l.t.Helper()
	l.apply(l.t, Command{Time: l.now, Expire: &Expire{Entries: entries}})
	pruned, err := State{l.memory}.Pruned()
	if l.check(err); pruned["2026"] != wantPruned {
		l.t.Errorf("%s: the log is pruned to %d, want %d", what, pruned["2026"], wantPruned)
	}
}

func TestExpiryNeedsTwoTrueCopies(t *testing.T) {
	for name, secondCopy := range map[string]func(*keptLog){
		"none":                        func(*keptLog) {},
		"the same keeper":             func(l *keptLog) { l.sign("a", func(c *LogCopy) { c.Verified++ }) },
		"a stranger's":                func(l *keptLog) { l.sign("c") },
		"a forged one":                func(l *keptLog) { l.sign("a", func(c *LogCopy) { c.Keeper = keeperNamed("b").Key }) },
		"of another log":              func(l *keptLog) { l.sign("b", func(c *LogCopy) { c.Root[0]++ }) },
		"of another tree":             func(l *keptLog) { l.sign("b", func(c *LogCopy) { c.Tree = "2027" }) },
		"begins late":                 func(l *keptLog) { l.sign("b", func(c *LogCopy) { c.From = 1 }) },
		"ends early":                  func(l *keptLog) { l.sign("b", func(c *LogCopy) { c.Size, c.Root = oldSize-1, l.rootAt(oldSize-1) }) },
		"dated ahead":                 func(l *keptLog) { l.sign("b", func(c *LogCopy) { c.Verified += maxKeeperLead + 1 }) },
		"young by the keeper's clock": func(l *keptLog) { l.sign("b", func(c *LogCopy) { c.Verified-- }) },
		"taken back, and sent again": func(l *keptLog) {
			l.sign("b", func(c *LogCopy) { c.From, c.Verified = 1, l.now+1 })
			l.sign("b")
		},
	} {
		l := newKeptLog(t)
		l.sign("a")
		secondCopy(l)
		l.expectExpiry(name, l.prove(oldSize), 0)

		l.now += 2
		l.sign("b")
		l.expectExpiry(name+", then a true one", l.prove(oldSize), oldSize)
	}
}

func TestExpiryNeedsAnApprovalInForce(t *testing.T) {
	stop := &Command{StopDeleting: &StopDeleting{}}
	for name, event := range map[string]func(*keptLog){
		"only a stored retention": func(l *keptLog) { l.Delete([]byte(deletionRecord)) },
		"a retention for ever":    func(l *keptLog) { l.decide(&Command{SetRetention: &SetRetention{}}, "alice", "bob") },
		"a replaced keeper":       func(l *keptLog) { l.decide(startDeleting("a", "c"), "alice", "bob") },
		"a restore":               func(l *keptLog) { l.Set([]byte(epochRecord), Encode(account.Epoch{Number: 2})) },
		"a clock that jumps":      func(l *keptLog) { l.now += copyLife + 1 },
		"one operator stops, and one starts": func(l *keptLog) {
			l.decide(stop, "carol")
			l.decide(startDeleting("a", "b"), "alice")
		},
	} {
		l := newKeptLog(t)
		l.sign("a")
		l.sign("b")
		event(l)
		l.expectExpiry(name, l.prove(oldSize), 0)

		l.decide(startDeleting("a", "b"), "alice", "bob")
		l.now += 2
		l.sign("a")
		l.sign("b")
		l.expectExpiry(name+", then a new approval", l.prove(oldSize), oldSize)
	}
}

func TestWithheldSignatureDoesNotRestartDeletion(t *testing.T) {
	stop := &Command{StopDeleting: &StopDeleting{}}
	for name, event := range map[string]func(*keptLog){
		"a restore": func(l *keptLog) { l.Set([]byte(epochRecord), Encode(account.Epoch{Number: 2})) },
		"another start and stop": func(l *keptLog) {
			l.decide(startDeleting("a", "b"), "alice", "bob")
			l.decide(stop, "carol")
		},
	} {
		l := newKeptLog(t)
		l.decide(stop, "carol")
		withheld := l.decide(startDeleting("a", "b"), "alice")
		event(l)

		l.approve(t, l.operators, "bob", withheld)
		if _, state, err := (State{l.memory}).Deletion(); state != DeletionStopped {
			t.Errorf("after %s, the deletion is %s: %v", name, state, err)
		}
	}
}

func TestNodeCannotLieAboutTheAgeOfEntries(t *testing.T) {
	l := newKeptLog(t)
	l.sign("a")
	l.sign("b")
	old := l.prove(oldSize)
	l.expectExpiry("young entries", l.prove(keptSize), 0)

	for name, lie := range map[string]func(*Prune){
		"a false time":          func(*Prune) {},
		"no proof":              func(p *Prune) { p.Proof = nil },
		"another entry":         func(p *Prune) { p.Proof.Entry = old.Proof.Entry },
		"another entry's proof": func(p *Prune) { p.Proof = old.Proof },
	} {
		young := l.prove(keptSize)
		young.Last = old.Last
		lie(&young)

		l.expectExpiry(name, young, 0)
		if got := l.open(name, Command{Prune: &young}); got != account.RefusedByPolicy {
			t.Errorf("a proposal with %s: %v", name, got)
		}
	}
	if got := l.open("true", Command{Prune: &old}); got != account.Done {
		t.Errorf("a true proposal: %v", got)
	}
}

func TestExpiryGoesByEachNodesClock(t *testing.T) {
	l := newKeptLog(t)
	early := Command{Time: l.now, Expire: &Expire{Entries: l.prove(oldSize)}}
	if new(Machine).Check(early.Encode(), "", int64(l.now-dayLength)) == nil {
		t.Error("a follower takes a deletion that the leader has dated ahead")
	}

	l.now += dayLength - 1
	for _, keeper := range []string{"a", "b"} {
		l.sign(keeper, func(c *LogCopy) { c.Verified++ })
	}
	l.expectExpiry("old only by the keepers' clocks", l.prove(oldSize+bundleSize), 0)
	l.now++
	l.expectExpiry("old by all clocks", l.prove(oldSize+bundleSize), oldSize+bundleSize)
}

func TestTreesExpireInOrder(t *testing.T) {
	l := newKeptLog(t)
	l.sign("a")
	l.sign("b")
	older := []string{"2025", "2025-e2", "2025-e10"}
	for _, tree := range older {
		l.Set([]byte(checkpointPrefix+tree), Encode(Checkpoint{Tree: tree, Size: bundleSize + 1}))
	}

	for _, tree := range older {
		if got, err := (State{l.memory}).TreeToExpire(); got != tree {
			t.Errorf("the next tree is %q, want %q: %v", got, tree, err)
		}
		l.expectExpiry("before "+tree, l.prove(oldSize), 0)
		l.Set([]byte(prunedPrefix+tree), Encode(bundleSize))
	}
	l.expectExpiry("after the older trees", l.prove(oldSize), oldSize)
}

// diffGoldenTexts compares the texts that keepers and operators sign with a wanted text.
func (l *keptLog) diffGoldenTexts(want string) string {
	statement := LogCopy{From: 256, Size: 1000, Root: [32]byte{1}, Verified: dayLength}
	got := string(statement.Text("strongroom.example/log/2026"))
	for _, act := range []operatorAct{
		startDeleting("a", "c").StartDeleting, &StopDeleting{}, sevenDays.SetRetention,
		&Prune{Tree: "2026", Position: 256, Last: dayLength, Keeper: "a"},
	} {
		text, err := (&Proposal{ID: "id", Until: dayLength}).textToSign(State{l.memory}, act)
		l.check(err)
		got += "\n" + text
	}
	return cmp.Diff(want, got)
}

// The file is from when each new retention turned the automatic deletion off. Only that line differs.
func TestRetentionHasGoldenTexts(t *testing.T) {
	golden := string(must(os.ReadFile("testdata/golden/retention.txt")))
	want := strings.Replace(golden, "deletion: on -> off\n", "deletion: stays on\n"+deletionEffectLine+"\n", 1)
	if diff := newKeptLog(t).diffGoldenTexts(want); diff != "" {
		t.Errorf("the texts changed (-want +got):\n%s", diff)
	}
}
