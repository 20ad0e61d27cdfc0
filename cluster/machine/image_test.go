package machine

import (
	"maps"
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
)

var exampleImage = Image{Version: "20270131.093000", Folder: "http://files.example/a", Kernel: strings.Repeat("a", 64), Root: strings.Repeat("b", 64)}

func TestImageIsCancelledByOneOperator(t *testing.T) {
	m, c := founded(t)
	expect := func(want Image) {
		t.Helper()
		if got, err := (State{m}).ApprovedImage(); err != nil || got.Image != want {
			t.Errorf("the approved image is %+v, want %+v: %v", got, want, err)
		}
	}

	m.carryOut(t, c, "approve", approveExample)
	expect(exampleImage)
	m.approve(t, c, "carol", m.propose(t, "cancel", cancelImage))
	expect(Image{})
}

func TestImageNamesNoOtherFileAndHidesNoLine(t *testing.T) {
	for _, spoil := range []func(*Image){
		func(i *Image) { i.Version = "../" + i.Version },
		func(i *Image) { i.Folder = "file:///data" },
		func(i *Image) { i.Folder = "https://user:secret@files.example" },
		func(i *Image) { i.Kernel += "\nroot: x" },
		func(i *Image) { i.Root = "" },
	} {
		image := exampleImage
		if spoil(&image); (&Command{SetImage: &SetImage{Image: &image}}).check() == nil {
			t.Errorf("%+v passes", image)
		}
	}
}

var (
	approveExample = Command{SetImage: &SetImage{Image: &exampleImage}}
	cancelImage    = Command{SetImage: &SetImage{}}
)

func (m memory) expectNoImage(t *testing.T) {
	t.Helper()
	if got, err := (State{m}).ApprovedImage(); err != nil || got.Image != (Image{}) {
		t.Errorf("%+v is approved: %v", got, err)
	}
}

// replay is a node that opens a proposal with the id of an earlier one, and sends the signatures that were made for that.
func (m memory) replay(t *testing.T, c council, earlier Proposal) {
	t.Helper()
	m.apply(t, Command{Propose: &Propose{ID: earlier.ID, By: earlier.By, Until: earlier.Until, Act: earlier.Act}})
	m.approve(t, c, "alice", earlier)
	m.approve(t, c, "bob", earlier)
}

// A node shows operators a proposal that it never opens, and keeps their signatures. They approve the image at another node.
func TestImageStaysCancelledDespiteWithheldSignatures(t *testing.T) {
	m, c := founded(t)
	withheld := maps.Clone(m).propose(t, "withheld", approveExample)
	done, open := m.propose(t, "done", approveExample), m.propose(t, "open", approveExample)
	m.replay(t, c, done)
	if got := m.approve(t, c, "carol", m.propose(t, "cancel", cancelImage)); got != account.Done {
		t.Fatalf("cancelling: %v", got)
	}
	for _, p := range []Proposal{done, open, withheld} {
		m.replay(t, c, p)
		m.expectNoImage(t)
	}
}

// The image was cancelled after the backup, which doesn't know that.
func TestImageNeedsNewSignaturesAfterARestore(t *testing.T) {
	for _, moment := range []string{"before the proposal", "while it is open", "after the approval"} {
		t.Run(moment, func(t *testing.T) {
			m, c := lost(t)
			backups := map[string]memory{"before the proposal": maps.Clone(m.memory)}
			p := m.propose(t, "update", approveExample)
			backups["while it is open"] = maps.Clone(m.memory)
			m.replay(t, c, p)
			backups["after the approval"] = m.memory

			m.memory = backups[moment]
			epoch := BeginEpoch{
				Number: 2, Tree: m.head.Tree, Size: m.head.Size, Root: m.head.Root,
				Member: Member{ID: "n4", IdentityKey: []byte("new")}, Transport: []byte("key"),
			}
			if got, _ := m.restore(t, m.order(t, c, epoch, "alice", "bob"), 9); got != account.Done {
				t.Fatalf("restoring: %v", got)
			}
			m.replay(t, c, p)
			m.expectNoImage(t)

			m.replay(t, c, m.propose(t, "again", approveExample))
			if got, err := (State{m}).ApprovedImage(); err != nil || got.Image != exampleImage {
				t.Errorf("after new signatures, %+v is approved: %v", got, err)
			}
		})
	}
}
