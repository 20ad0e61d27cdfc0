package tests

import (
	"go/ast"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

const oidcPackage = module + groupsFolder + "portal/oidc"

// namesOfMyAccount are what rooms before step declare about "My account", and what the API calls it.
var namesOfMyAccount = []string{"accountPurpose", "myAccountApplication", "MyAccount"}

func TestPortalStepKnowsNoPurpose(t *testing.T) {
	for _, fault := range portalPlan.load(t, nil).checkStep() {
		t.Error(fault)
	}

	pages, _ := filepath.Glob(filepath.Join("..", portalPlan.folder, "templates/*.html")) // the pattern is right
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

func TestPortalStepCheckFindsWrongCode(t *testing.T) {
	wrong := map[string]string{
		"step_field.go":   `func _(d detour) string { return d.Request.Client }`,
		"step_name.go":    `var _ = accountPurpose`,
		"step_equal.go":   `func _(s step) bool { return "prompt" == (s.For) }`,
		"step_switch.go":  `func _(s step) { switch s.For {} }`,
		"step_matcher.go": `import "strings"; func _(s step) bool { return strings.HasPrefix(s.For, "p") }`,
	}

	faults := portalPlan.load(t, wrong).checkStep()
	requireFaultInEach(t, wrong, faults)
}

// checkStep lists where the room step uses OpenID or "My account", or tells purposes apart by their names.
func (p roomSource) checkStep() (faults []string) {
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

func (p roomSource) checkNodeOfStep(node ast.Node) (fault string) {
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
