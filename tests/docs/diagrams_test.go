package docs

import (
	"encoding/xml"
	"regexp"
	"testing"

	"strongroom.internal/tests/codeblock"
)

func TestDiagramsShowOnGitHubAndOffline(t *testing.T) {
	unsupported := regexp.MustCompile(`<(script|image|foreignObject)|@import|href="[^#]`)
	for _, file := range files(t, ".svg") {
		if !isInManual(file) {
			continue
		}

		var diagram struct {
			XMLName xml.Name `xml:"http://www.w3.org/2000/svg svg"`
			ViewBox string   `xml:"viewBox,attr"`
		}
		source := read(t, file)
		if err := xml.Unmarshal([]byte(source), &diagram); err != nil {
			t.Errorf("%s: %v", file, err)
		} else if diagram.ViewBox == "" {
			t.Errorf("%s needs a viewBox, so that it shrinks on a phone", file)
		}
		if found := unsupported.FindString(source); found != "" {
			t.Errorf("%s contains %s: use only shapes and text", file, found)
		}
	}

	for _, block := range codeblock.All(t) {
		if isInManual(block.Page) && block.Language == "mermaid" {
			t.Errorf("%s:%d: the HTML manual can't draw Mermaid: write an SVG file", block.Page, block.Line)
		}
	}
}
