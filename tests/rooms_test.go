package tests

import (
	"fmt"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"strongroom.internal/tests/inputs"
)

// floorPlan is the order of a large package. The first word of a file's name is its room, and a file may use only its
// own room and earlier ones.
type floorPlan struct {
	folder string
	rooms  []string
}

var (
	portalPlan = floorPlan{
		folder: groupsFolder + "portal",
		rooms:  []string{"site", "session", "step", "enrol", "sso", "account", "password", "recovery", "portal"},
	}
	accountPlan = floorPlan{
		folder: "cluster/account",
		rooms: []string{
			"base", "state", "policy", "command", "question", "effect",
			"containment", "dispatch", "account", "credential", "signin", "apply",
		},
	}
	floorPlans = []floorPlan{portalPlan, accountPlan}
)

func TestRoomsUseOnlyEarlierOnes(t *testing.T) {
	for _, plan := range floorPlans {
		t.Run(path.Base(plan.folder), func(t *testing.T) {
			for _, fault := range plan.load(t, nil).checkOrder() {
				t.Error(fault)
			}
		})
	}
}

func TestRoomsHaveAllTestFiles(t *testing.T) {
	for _, plan := range floorPlans {
		for _, name := range plan.listFiles(t) {
			if isTestFile(name) && !slices.Contains(plan.rooms, plan.findRoom(name)) {
				t.Errorf("%s/%s: its name must begin with one of %q", plan.folder, name, plan.rooms)
			}
		}
	}
}

func TestRoomCheckFindsWrongCode(t *testing.T) {
	wrong := map[string]string{
		"attic.go":           `var _ = 1`,
		"state_type.go":      `var _ *Policy`,
		"question_func.go":   `var _ = nextState`,
		"effect_method.go":   `func _(q *Verify) { _ = q.decide }`,
		"base_field.go":      `var _ = struct{ State }{}.Salt`,
		"signin_constant.go": `const _ = GapCounters`,
	}

	faults := accountPlan.load(t, wrong).checkOrder()
	requireFaultInEach(t, wrong, faults)
}

var (
	// mapLinePattern finds the lines of a doc.go that describe one file.
	mapLinePattern = regexp.MustCompile(`(?m)^//\t(\w+\.go) +\S`)
	// ownFilePattern finds the names of Go files that have no folder before them.
	ownFilePattern = regexp.MustCompile(`[\s(](\w+\.go)\b`)
)

func TestAccountMapDescribesEachFileOnce(t *testing.T) {
	described := findFileNames(mapLinePattern, accountPlan.readMap(t))

	for _, name := range accountPlan.listFiles(t) {
		if isTestFile(name) || name == "doc.go" {
			continue
		}

		first := slices.Index(described, name)
		if first < 0 {
			t.Errorf("%s/doc.go has no line for %s", accountPlan.folder, name)
		} else if slices.Contains(described[first+1:], name) {
			t.Errorf("%s/doc.go has two lines for %s", accountPlan.folder, name)
		}
	}
}

func TestAccountMapNamesOnlyFilesThatExist(t *testing.T) {
	files := accountPlan.listFiles(t)

	for _, name := range findFileNames(ownFilePattern, accountPlan.readMap(t)) {
		if !slices.Contains(files, name) {
			t.Errorf("%s/doc.go names %s, which doesn't exist", accountPlan.folder, name)
		}
	}
}

func TestAccountMapHasTheRoomsInOrder(t *testing.T) {
	var rooms []string
	for _, name := range findFileNames(mapLinePattern, accountPlan.readMap(t)) {
		rooms = append(rooms, accountPlan.findRoom(name))
	}

	rooms = slices.Compact(rooms)
	if !slices.Equal(rooms, accountPlan.rooms) {
		t.Errorf("%s/doc.go has the rooms %q, want %q", accountPlan.folder, rooms, accountPlan.rooms)
	}
}

func findFileNames(pattern *regexp.Regexp, text string) (names []string) {
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		names = append(names, match[1])
	}
	return names
}

func isTestFile(name string) bool { return strings.HasSuffix(name, "_test.go") }

// requireFaultInEach checks that each of the files with wrong code has got a fault.
func requireFaultInEach(t *testing.T, wrong map[string]string, faults []string) {
	t.Helper()
	for file, code := range wrong {
		isInFile := func(fault string) bool { return strings.HasPrefix(fault, file+":") }
		if !slices.ContainsFunc(faults, isInFile) {
			t.Errorf("%s may have this: %s", file, code)
		}
	}
}

// findRoom returns the room of a file. The package comment counts as the last room.
func (p floorPlan) findRoom(file string) string {
	name := strings.TrimSuffix(filepath.Base(file), ".go")
	if name == "doc" {
		return p.rooms[len(p.rooms)-1]
	}
	room, _, _ := strings.Cut(name, "_")
	return room
}

// listFiles returns the names of the package's Go files, with its tests.
func (p floorPlan) listFiles(t *testing.T) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(filepath.Join("..", p.folder))
	if err != nil {
		t.Fatal(err)
	}

	for _, entry := range entries {
		if strings.HasSuffix(entry.Name(), ".go") {
			names = append(names, entry.Name())
		}
	}
	return names
}

// readMap returns the package's doc.go.
func (p floorPlan) readMap(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", p.folder, "doc.go"))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// roomSource is a package with its types and its floor plan, without its tests.
type roomSource struct {
	*packages.Package
	plan floorPlan
}

// load loads the package, as if it also had the given files.
func (p floorPlan) load(t *testing.T, moreFiles map[string]string) roomSource {
	t.Helper()
	folder, err := filepath.Abs(filepath.Join("..", p.folder))
	if err != nil {
		t.Fatal(err)
	}
	inputs.AddFiles(folder)

	config := &packages.Config{
		Mode:    packages.NeedName | packages.NeedSyntax | packages.NeedTypes | packages.NeedTypesInfo,
		Overlay: map[string][]byte{},
	}
	for name, code := range moreFiles {
		config.Overlay[filepath.Join(folder, name)] = fmt.Appendf(nil, "package %s\n%s\n", path.Base(p.folder), code)
	}
	loaded, err := packages.Load(config, folder)
	if err != nil {
		t.Fatal(err)
	}
	if len(loaded[0].Errors) > 0 {
		t.Fatal(loaded[0].Errors)
	}
	return roomSource{loaded[0], p}
}

// findRoom returns the room of the file that has a position.
func (p roomSource) findRoom(at token.Pos) string {
	return p.plan.findRoom(p.Fset.Position(at).Filename)
}

func (p roomSource) describeFault(at token.Pos, format string, values ...any) string {
	position := p.Fset.Position(at)
	return fmt.Sprintf("%s:%d: ", filepath.Base(position.Filename), position.Line) + fmt.Sprintf(format, values...)
}

// checkOrder lists the files that are in no room, and each use of a name, a field or a method of a later room.
func (p roomSource) checkOrder() (faults []string) {
	for _, file := range p.Syntax {
		if !slices.Contains(p.plan.rooms, p.findRoom(file.Pos())) {
			faults = append(faults, p.describeFault(file.Pos(), "its name must begin with one of %q", p.plan.rooms))
		}
	}

	for name, object := range p.TypesInfo.Uses {
		if object.Pkg() != p.Types {
			continue
		}
		user, owner := p.findRoom(name.Pos()), p.findRoom(object.Pos())
		if slices.Index(p.plan.rooms, owner) > slices.Index(p.plan.rooms, user) {
			faults = append(faults, p.describeFault(name.Pos(), "%s belongs to %s, a later room", name, owner))
		}
	}

	slices.Sort(faults)
	return faults
}
