package cli

import (
	"strings"
	"testing"

	"strongroom.internal/cluster/machine"
)

func TestImageChecksumsNameOneWholeVersion(t *testing.T) {
	want := machine.Image{Version: "20270131.093000", Kernel: strings.Repeat("a", 64), Root: strings.Repeat("b", 64)}
	kernel, root := want.Kernel+"  strongroom_20270131.093000.efi\r\n", want.Root+" *strongroom_20270131.093000.root\n"
	if got, err := parseImageChecksums([]byte(kernel + root)); err != nil || got != want {
		t.Errorf("got %+v, %v", got, err)
	}
	for _, text := range []string{"", kernel, kernel + kernel, kernel + root + kernel, kernel + strings.Replace(root, "2027", "2028", 1)} {
		if _, err := parseImageChecksums([]byte(text)); err == nil {
			t.Errorf("%q passes", text)
		}
	}
}
