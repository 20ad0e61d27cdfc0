package tests

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"strongroom.internal/tests/inputs"
)

const (
	portalFolder = groupsFolder + "portal"
	oidcPackage  = module + portalFolder + "/oidc"
)

// portalRooms are the first words of the portal's file names. A file may use only its own room and earlier ones.
var portalRooms = []string{"site", "session", "step", "enrol", "sso", "account", "password", "recovery", "portal"}

// namesOfMyAccount are what rooms before step declare about "My account", and what the API calls it.
var namesOfMyAccount = []string{"accountPurpose", "myAccountApplication", "MyAccount"}

func TestPortalRoomsUseOnlyEarlierOnes(t *testing.T) {
	for _, fault := range loadPortal(t, nil).checkOrder() {
		t.Error(fault)
	}
}

func TestPortalStepKnowsNoPurpose(t *testing.T) {
	for _, fault := range loadPortal(t, nil).checkStep() {
		t.Error(fault)
	}

	pages, _ := filepath.Glob(filepath.Join("..", portalFolder, "templates/*.html")) // the pattern is right
	if len(pages) == 0 {
		t.Fatal("the portal's templates weren't found")
	}
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		if forFieldPattern.Match(text) {
			t.Errorf("%s reads a step's For: give the page a term instead", page)
		}
	}
}

var forFieldPattern = regexp.MustCompile(`\.For\b`)

func TestPortalRoomChecksFindWrongCode(t *testing.T) {
	wrong := map[string]string{
		"attic.go":        `var _ = 1`,
		"site_type.go":    `var _ *session`,
		"step_method.go":  `func _(p *deviceSetup) { _ = p.handOverToDevice }`,
		"step_field.go":   `func _(d detour) string { return d.Request.Client }`,
		"step_name.go":    `var _ = accountPurpose`,
		"step_equal.go":   `func _(s step) bool { return "prompt" == (s.For) }`,
		"step_switch.go":  `func _(s step) { switch s.For {} }`,
		"step_matcher.go": `import "strings"; func _(s step) bool { return strings.HasPrefix(s.For, "p") }`,
	}
	portal := loadPortal(t, wrong)

	faults := strings.Join(slices.Concat(portal.checkOrder(), portal.checkStep()), "\n")
	for file, code := range wrong {
		if !strings.Contains(faults, file+":") {
			t.Errorf("%s may have this: %s", file, code)
		}
	}
}

// portalSource is the portal's package with its types, without its tests.
type portalSource struct{ *packages.Package }

// loadPortal loads the portal, as if it also had the given files.
func loadPortal(t *testing.T, moreFiles map[string]string) portalSource {
	t.Helper()
	folder, err := filepath.Abs(filepath.Join("..", portalFolder))
	if err != nil {
		t.Fatal(err)
	}
	inputs.AddFiles(folder)

	config := &packages.Config{
		Mode:    packages.NeedName | packages.NeedSyntax | packages.NeedTypes | packages.NeedTypesInfo,
		Overlay: map[string][]byte{},
	}
	for name, code := range moreFiles {
		config.Overlay[filepath.Join(folder, name)] = []byte("package portal\n" + code + "\n")
	}
	loaded, err := packages.Load(config, folder)
	if err != nil {
		t.Fatal(err)
	}
	if len(loaded[0].Errors) > 0 {
		t.Fatal(loaded[0].Errors)
	}
	return portalSource{loaded[0]}
}

// findRoom returns the room of the file that has a position.
func (p portalSource) findRoom(at token.Pos) string {
	name := strings.TrimSuffix(filepath.Base(p.Fset.Position(at).Filename), ".go")
	if name == "doc" {
		return "portal"
	}
	room, _, _ := strings.Cut(name, "_")
	return room
}

func (p portalSource) describeFault(at token.Pos, format string, values ...any) string {
	position := p.Fset.Position(at)
	return fmt.Sprintf("%s:%d: ", filepath.Base(position.Filename), position.Line) + fmt.Sprintf(format, values...)
}

// checkOrder lists the files that are in no room, and each use of a name, a field or a method of a later room.
func (p portalSource) checkOrder() (faults []string) {
	for _, file := range p.Syntax {
		if !slices.Contains(portalRooms, p.findRoom(file.Pos())) {
			faults = append(faults, p.describeFault(file.Pos(), "its name must begin with one of %q", portalRooms))
		}
	}

	for name, object := range p.TypesInfo.Uses {
		if object.Pkg() != p.Types {
			continue
		}
		user, owner := p.findRoom(name.Pos()), p.findRoom(object.Pos())
		if slices.Index(portalRooms, owner) > slices.Index(portalRooms, user) {
			faults = append(faults, p.describeFault(name.Pos(), "%s belongs to %s, a later room", name, owner))
		}
	}

	slices.Sort(faults)
	return faults
}

// checkStep lists where the room step uses OpenID or "My account", or tells purposes apart by their names.
func (p portalSource) checkStep() (faults []string) {
	for _, file := range p.Syntax {
		if p.findRoom(file.Pos()) != "step" {
			continue
		}
		ast.Inspect(file, func(node ast.Node) bool {
			if fault := p.checkNodeOfStep(node); fault != "" {
				faults = append(faults, p.describeFault(node.Pos(), "step %s: give it a term instead", fault))
			}
			return true
		})
	}
	return faults
}

func (p portalSource) checkNodeOfStep(node ast.Node) (fault string) {
	var compared []ast.Expr
	switch node := node.(type) {
	case *ast.Ident:
		if isOfPackage(p.TypesInfo.Uses[node], oidcPackage) || slices.Contains(namesOfMyAccount, node.Name) {
			return "uses " + node.Name
		}
	case *ast.BinaryExpr:
		compared = []ast.Expr{node.X, node.Y}
	case *ast.SwitchStmt:
		compared = []ast.Expr{node.Tag}
	case *ast.CaseClause:
		compared = node.List
	case *ast.CallExpr: // such as slices.Contains
		if types.Identical(p.TypesInfo.TypeOf(node), types.Typ[types.Bool]) {
			compared = node.Args
		}
	}

	if slices.ContainsFunc(compared, isFieldFor) {
		return "compares For"
	}
	return ""
}

func isOfPackage(object types.Object, path string) bool {
	return object != nil && object.Pkg() != nil && object.Pkg().Path() == path
}

func isFieldFor(expression ast.Expr) bool {
	selector, ok := ast.Unparen(expression).(*ast.SelectorExpr)
	return ok && selector.Sel.Name == "For"
}
