package audit_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"strongroom.internal/cluster/audit"
)

// namesOperations matches the identifiers that hold, return or take the name of an operation.
var namesOperations = regexp.MustCompile(
	`^([oO]p[A-Z]\w+|[oO]peration|operationName|describe|suspendOrReopenName|addEntry|dayKeyEntry|decideMemberChange)$`)

// assembledOperations has the operations that the source puts together, by each of their pieces.
var assembledOperations = map[string][]string{
	"suspend": nil, "resume": nil, "suspend-": nil, "reopen-": nil,
	"-account": {"suspend-account", "resume-account"}, "-credential": {"suspend-credential", "resume-credential"},
	"client": {"suspend-client", "reopen-client"}, "tenant": {"suspend-tenant", "reopen-tenant"},
}

func TestEachOperationAndOutcomeHasARow(t *testing.T) {
	operations := findLiterals(t, namesOperations)
	for _, literal := range operations {
		names, isPiece := assembledOperations[literal]
		if !isPiece {
			names = []string{literal}
		}
		for _, name := range names {
			if audit.CheckOperation(name) != nil {
				t.Errorf("the operation %q needs a row in operation_table.go", name)
			}
		}
	}
	outcomes := findLiterals(t, regexp.MustCompile(`^outcomeNames$`))
	for _, name := range outcomes {
		if audit.CheckOutcome(name) != nil && name != "invalid" && name != "stale" { // these two are never logged
			t.Errorf("the outcome %q needs a row in operation_table.go", name)
		}
	}
	if len(operations) < 150 || len(outcomes) < 35 {
		t.Errorf("only %d operations and %d outcomes were found in the source", len(operations), len(outcomes))
	}
}

// findLiterals returns the strings without spaces that belong to matching identifiers, in the packages that make entries.
func findLiterals(t *testing.T, identifiers *regexp.Regexp) (literals []string) {
	for _, folder := range []string{".", "../account", "../machine"} {
		paths, _ := filepath.Glob(folder + "/*.go")
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") || path == "entry.go" {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			for n := range ast.Preorder(file) {
				for name, value := range listNamedValues(n) {
					if identifiers.MatchString(name) {
						literals = append(literals, listWords(value)...)
					}
				}
			}
		}
	}
	return literals
}

// listNamedValues returns what a declaration, an assignment, a field or a call gives to each identifier.
func listNamedValues(n ast.Node) map[string]ast.Node {
	values := map[string]ast.Node{}
	switch n := n.(type) {
	case *ast.FuncDecl:
		values[n.Name.Name] = n
	case *ast.CallExpr:
		values[findIdentifier(n.Fun)] = n
	case *ast.KeyValueExpr:
		values[findIdentifier(n.Key)] = n.Value
	case *ast.ValueSpec:
		for i, value := range n.Values {
			values[n.Names[i].Name] = value
		}
	case *ast.AssignStmt:
		for i, value := range n.Rhs {
			values[findIdentifier(n.Lhs[i])] = value
		}
	}
	return values
}

func findIdentifier(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

func listWords(root ast.Node) (words []string) {
	for n := range ast.Preorder(root) {
		if literal, is := n.(*ast.BasicLit); is && literal.Kind == token.STRING {
			if text, _ := strconv.Unquote(literal.Value); text != "" && !strings.Contains(text, " ") {
				words = append(words, text)
			}
		}
	}
	return words
}

func TestUnknownOperationsGetTheNearest(t *testing.T) {
	for typed, want := range map[string]string{
		"sign-in": "verify-sign-in", "set_policy": "set-policy", "Reset": "reset-account", "enroll-device": "enrol-device", "verfy": "verify,",
	} {
		if err := audit.CheckOperation(typed); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", typed, err, want)
		}
	}
}
