package docs

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"strongroom.internal/tests/codeblock"
)

// These tests compare the API guide with openapi-front-end.json, which document_frontend_test.go in the server describes.

const (
	apiGuide       = manual + "/develop/api.md"
	smallReference = "api/openapi-front-end.json"
)

// specification is the part of an OpenAPI document that the guide has to agree with.
type specification struct {
	Paths map[string]map[string]struct {
		Parameters []struct{ Name, In string }
	}
	Components struct {
		Schemas map[string]struct{ Properties map[string]any }
	}
}

func readSpecification(t *testing.T, name string) (s specification) {
	t.Helper()
	if err := json.Unmarshal([]byte(read(t, name)), &s); err != nil {
		t.Fatal(err)
	}
	return s
}

// readGuideCode returns the guide's blocks and code spans, one span in each line.
func readGuideCode(t *testing.T) string {
	t.Helper()
	guide := read(t, apiGuide)
	var code []string
	for _, block := range codeblock.Parse(apiGuide, guide) {
		code = append(code, block.Text)
	}
	for _, span := range regexp.MustCompile("`([^`\n]+)`").FindAllStringSubmatch(guide, -1) {
		code = append(code, span[1])
	}
	return strings.Join(code, "\n")
}

func TestSmallReferenceHasTheGuidesOperations(t *testing.T) {
	inGuide := map[string]bool{}
	request := regexp.MustCompile(`\b(GET|PUT|POST|PATCH|DELETE)(?: /v1/accounts/USER-ID| ((?:/[\w-]+)*))`)
	variable := regexp.MustCompile(`/(\$\w+|\$\(.*?\)|ID\b|all\b)`)
	for _, found := range request.FindAllStringSubmatch(variable.ReplaceAllString(readGuideCode(t), "/id"), -1) {
		inGuide[found[1]+" "+found[2]] = true
	}

	inReference := map[string]bool{}
	shorten := strings.NewReplacer("/v1/accounts/{account}", "", "{id}", "id")
	for path, operations := range readSpecification(t, smallReference).Paths {
		for method := range operations {
			inReference[strings.ToUpper(method)+" "+shorten.Replace(path)] = true
		}
	}

	if diff := cmp.Diff(inGuide, inReference); diff != "" {
		t.Errorf("the operations differ (-guide +reference):\n%s", diff)
	}
}

func TestSmallReferenceHasTheGuidesHeaders(t *testing.T) {
	listHeaders := func(name string) map[string]bool {
		headers := map[string]bool{}
		for _, operations := range readSpecification(t, name).Paths {
			for _, operation := range operations {
				for _, parameter := range operation.Parameters {
					if parameter.In == "header" {
						headers[parameter.Name] = true
					}
				}
			}
		}
		return headers
	}

	code, inGuide := readGuideCode(t), listHeaders("api/openapi.json")
	maps.DeleteFunc(inGuide, func(name string, _ bool) bool { return !strings.Contains(code, name) })
	if diff := cmp.Diff(inGuide, listHeaders(smallReference)); diff != "" {
		t.Errorf("the headers differ (-guide +reference):\n%s", diff)
	}
}

// A word doesn't say which schema it belongs to, so this test compares names. The Django example's tests check requests
// against their schemas.
func TestSmallReferenceHasTheGuidesFields(t *testing.T) {
	words := regexp.MustCompile(`[\w-]+`).FindAllString(readGuideCode(t), -1)
	full := readSpecification(t, "api/openapi.json").Components.Schemas
	inGuide, inReference := map[string]bool{}, map[string]bool{}

	for name, schema := range readSpecification(t, smallReference).Components.Schemas {
		isExplainedElsewhere := strings.Contains(name, "Passkey") || name == "FieldError"
		if isExplainedElsewhere {
			continue
		}

		for field := range schema.Properties {
			inReference[field] = true
		}
		for field := range full[name].Properties {
			if slices.Contains(words, field) && !slices.Contains(otherMeanings, field) {
				inGuide[field] = true
			}
		}
	}

	if diff := cmp.Diff(inGuide, inReference); diff != "" {
		t.Errorf("the fields differ (-guide +reference):\n%s", diff)
	}
}

// otherMeanings are words in the guide's code that aren't fields there, such as an outcome or a flag.
var otherMeanings = []string{"codes", "device", "locked", "renamed", "sessions"}
