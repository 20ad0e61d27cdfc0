package cli

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"strongroom.internal/api/wire"
)

func inBucket(path string) *wire.NodeSettings {
	place := &wire.BackupPlace{To: "s3://" + path, Endpoint: "https://s3.example", OffNodes: true}
	return &wire.NodeSettings{BackupPlace: place}
}

func onShare(path string) *wire.NodeSettings {
	return &wire.NodeSettings{BackupPlace: &wire.BackupPlace{To: path, OffNodes: true}}
}

func onDisk(path string) *wire.NodeSettings {
	return &wire.NodeSettings{BackupPlace: &wire.BackupPlace{To: path}}
}

func withNames(names ...string) *wire.NodeSettings { return &wire.NodeSettings{APINames: names} }

// newStatusWithSettings returns a cluster of the nodes n1, n2 and so on. nil stands for one that hasn't answered.
func newStatusWithSettings(all []*wire.NodeSettings) *clusterStatus {
	s := &clusterStatus{}
	for i, settings := range all {
		id := fmt.Sprint("n", i+1)
		answer := wire.Cluster{Settings: settings}
		s.Nodes = append(s.Nodes, nodeStatus{ID: id, APIAddress: id + ":7300", ownView: answer})
	}
	return s
}

func TestStatusWarnsOnlyOfBackupsThatStayOnANode(t *testing.T) {
	type nodes = []*wire.NodeSettings
	for name, c := range map[string]struct {
		nodes nodes
		want  string // a pattern
	}{
		"one bucket":       {nodes{inBucket("a"), inBucket("a")}, `^$`},
		"a prefix each":    {nodes{inBucket("a/n1"), inBucket("a/n2")}, `^$`},
		"a folder each":    {nodes{onShare("/mnt/n1"), onShare("/mnt/n2")}, `^$`},
		"a disk each":      {nodes{onDisk("/n1"), onDisk("/n2")}, `^$`},
		"a silent node":    {nodes{inBucket("a"), nil}, `^$`},
		"a hanging folder": {nodes{onShare("/mnt"), {}}, `^$`},
		"a bucket each":    {nodes{inBucket("a"), inBucket("b")}, `^note: node n2 .*s3://b.* n1 .*s3://a`},
		"one schedule":     {nodes{onDisk("/n1"), onDisk("")}, `^note: node n2 makes no backups`},
		"the default":      {nodes{onDisk("/var"), inBucket("a")}, `^warning: node n1: .*own disk.*\[backup\] of node n2`},
		"no schedule":      {nodes{inBucket("a"), onDisk("")}, `^warning: node n2: it makes no backups`},
		"a missing mount":  {nodes{onShare("/var"), onDisk("/var")}, `^warning: node n2: .*Mount that`},
	} {
		s, said := newStatusWithSettings(c.nodes), ""
		for _, trouble := range s.backupPlaceTroubles() {
			said += "warning: " + trouble.Text + ". " + trouble.Fix
		}
		for _, note := range s.listBackupPlaceNotes() {
			said += "note: " + note
		}

		if !regexp.MustCompile(c.want).MatchString(said) {
			t.Errorf("%s: got %q, want %q", name, said, c.want)
		}
	}
}

func TestAdmissionMentionsSettingsThatDontFit(t *testing.T) {
	type nodes = []*wire.NodeSettings
	balanced := nodes{withNames("api.example", "first.example"), withNames("API.example", "192.0.2.2")}

	for name, c := range map[string]struct {
		members nodes
		joining *wire.NodeSettings
		want    string // a pattern
	}{
		"the same bucket":    {nodes{inBucket("a"), inBucket("a")}, inBucket("a"), `^$`},
		"a prefix each":      {nodes{inBucket("a/n1"), inBucket("a/n2")}, inBucket("a/n9"), `^$`},
		"a prefix alone":     {nodes{inBucket("a/x"), inBucket("a/x")}, inBucket("a/y"), `s3://a/y.*s3://a/x`},
		"another bucket":     {nodes{inBucket("a")}, inBucket("b"), `s3://b.*s3://a.*\[backup\] of node n1`},
		"the default":        {nodes{onDisk("/var"), inBucket("a")}, onDisk("/var"), `own disk.*of node n2`},
		"a better place":     {nodes{onDisk("/var")}, inBucket("a"), `for the other nodes.*of node n9`},
		"a missing folder":   {nodes{onShare("/mnt")}, &wire.NodeSettings{}, `is missing or hangs.*Mount`},
		"earlier members":    {nodes{nil, nil}, onDisk("/var"), `^$`},
		"a balancer's name":  {balanced, withNames("ninth.example"), `lacks \["api.example"\]`},
		"own names":          {balanced, withNames("api.example", "ninth.example"), `^$`},
		"a single member":    {nodes{withNames("n1.example", "api.example")}, withNames(), `lacks \["api.example"\]`},
		"untold":             {balanced, nil, `not checked.*"api.example"`},
		"untold, and simple": {nodes{onDisk("/var")}, nil, `^$`},
	} {
		request := &wire.JoinRequest{Node: "n9", APIAddress: "n9:7300"}
		warnings := compareSettings(request, c.joining, newStatusWithSettings(c.members).listSettings())
		if said := strings.Join(warnings, "\n"); !regexp.MustCompile(c.want).MatchString(said) {
			t.Errorf("%s: got %q, want %q", name, said, c.want)
		}
	}
}
