package machine

import (
	"strings"
	"testing"

	"strongroom.internal/cluster/account"
)

var exampleImage = Image{Version: "20270131.093000", Folder: "http://files.example/a", Kernel: strings.Repeat("a", 64), Root: strings.Repeat("b", 64)}

func TestImageWaitsForItsLevelAndOneOperatorCancelsIt(t *testing.T) {
	m, c := founded(t)
	approve := func(id string) account.Outcome {
		p := m.propose(t, id, Command{SetImage: &SetImage{Image: &exampleImage}})
		m.approve(t, c, "alice", p)
		return m.approve(t, c, "bob", p)
	}
	expect := func(want Image) {
		t.Helper()
		if got, err := (State{m}).ApprovedImage(); err != nil || got.Image != want {
			t.Errorf("the approved image is %+v, want %+v: %v", got, want, err)
		}
	}
	if got := approve("early"); got != account.RefusedByPolicy {
		t.Errorf("below its level: %v", got)
	}
	expect(Image{})
	m.Set([]byte(levelRecord), Encode(Level{Number: LevelImages}))
	approve("in time")
	expect(exampleImage)
	m.approve(t, c, "carol", m.propose(t, "cancel", Command{SetImage: &SetImage{}}))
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
