package main

import (
	"fmt"
	"html/template"
	"path"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	tableast "github.com/yuin/goldmark/extension/ast"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"

	"strongroom.internal/appliance/package/internal/anchor"
)

// page is one Markdown file as HTML. All paths in it are relative to the top of the site.
type page struct {
	Path, Title string
	Body        template.HTML
	Sections    []*section // the first has the title
	settings    []*section // the rows of a reference's tables, which are too long to be one search result
	linkedFiles []string   // pictures and others that aren't pages
}

// section is a heading and what follows it, up to the next heading.
type section struct {
	Level           int
	Heading, Anchor string
	text            string
	linkedPages     []string // without links to one of their headings
}

const frontSource, frontPath = "manual.md", "index.html"

// markdown drops raw HTML. It aligns cells with an attribute, because the Content-Security-Policy forbids inline styles.
var markdown = goldmark.New(goldmark.WithExtensions(extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute))))

// focusableBlocks lets a keyboard reach the blocks that scroll sideways. Text can't match, because its < is escaped.
var focusableBlocks = strings.NewReplacer("<pre>", `<pre tabindex="0">`, "<table>", `<table tabindex="0">`)

func renderPage(name string, source []byte) (*page, error) {
	document := markdown.Parser().Parse(text.NewReader(source))
	if title, ok := document.FirstChild().(*ast.Heading); !ok || title.Level != 1 {
		return nil, fmt.Errorf("%s has no title: begin it with \"# \"", name)
	}
	p, anchors := &page{Path: toHTMLPath(name), Title: extractText(document.FirstChild(), source)}, anchor.Set{}
	for block := document.FirstChild(); block != nil; block = block.NextSibling() {
		if heading, ok := block.(*ast.Heading); ok {
			s := &section{Level: heading.Level, Heading: extractText(heading, source)}
			s.Anchor = anchors.Add(s.Heading)
			heading.SetAttributeString("id", s.Anchor)
			p.Sections = append(p.Sections, s)
		} else if block.Kind() == tableast.KindTable && p.isReference() {
			p.addReferenceTable(block, source)
		} else {
			p.lastSection().text += alertInText.ReplaceAllString(extractText(block, source), "") + " "
		}
		p.rewriteLinks(block)
	}
	var body strings.Builder
	err := markdown.Renderer().Render(&body, source, document)
	p.Body = template.HTML(focusableBlocks.Replace(renderAlerts(body.String())))
	return p, err
}

func (p *page) lastSection() *section { return p.Sections[len(p.Sections)-1] }

func (p *page) isChangelog() bool { return p.Path == "CHANGELOG.html" }

func (p *page) isReference() bool { return path.Dir(p.Path) == "reference" }

// addReferenceTable gives an anchor to each row that begins with a setting's name. No heading's anchor has a dot.
func (p *page) addReferenceTable(table ast.Node, source []byte) {
	parent := p.lastSection()
	for row := table.FirstChild().NextSibling(); row != nil; row = row.NextSibling() {
		cell := row.FirstChild()
		if cell.ChildCount() != 1 || cell.FirstChild().Kind() != ast.KindCodeSpan {
			parent.text += extractText(row, source) + " "
			continue
		}
		name := extractText(cell, source)
		setting := &section{Heading: parent.Heading + ": " + name, Anchor: parent.Anchor + "." + name, text: extractText(row.LastChild(), source)}
		row.SetAttributeString("id", setting.Anchor)
		p.settings = append(p.settings, setting)
	}
}

func (p *page) rewriteLinks(node ast.Node) {
	switch link := node.(type) {
	case *ast.Link:
		link.Destination = []byte(p.rewriteLink(string(link.Destination)))
	case *ast.Image:
		link.Destination = []byte(p.rewriteLink(string(link.Destination)))
	}
	for child := node.FirstChild(); child != nil; child = child.NextSibling() {
		p.rewriteLinks(child)
	}
}

// rewriteLink makes a link to a page lead to its HTML, and records the targets of relative links.
func (p *page) rewriteLink(destination string) string {
	file, fragment, _ := strings.Cut(destination, "#")
	target := path.Join(path.Dir(p.Path), file)
	switch {
	case file == "" || strings.Contains(file, ":"):
		return destination
	case path.Ext(file) != ".md":
		p.linkedFiles = append(p.linkedFiles, target)
		return destination
	case fragment == "":
		p.lastSection().linkedPages = append(p.lastSection().linkedPages, toHTMLPath(target))
	}
	return toHTMLPath(file) + strings.TrimPrefix(destination, file)
}

// toHTMLPath looks only at the file's name, which is unique among the pages.
func toHTMLPath(name string) string {
	if path.Base(name) == frontSource {
		return path.Join(path.Dir(name), frontPath)
	}
	return strings.TrimSuffix(name, ".md") + ".html"
}

// extractText returns what a reader sees of a node, in one line.
func extractText(root ast.Node, source []byte) string {
	var all []byte
	_ = ast.Walk(root, func(node ast.Node, isEntering bool) (ast.WalkStatus, error) { // it returns no error
		if !isEntering {
			return ast.WalkContinue, nil
		}
		if node.Type() == ast.TypeBlock {
			all = append(all, ' ')
		}
		switch node := node.(type) {
		case *ast.FencedCodeBlock, *ast.CodeBlock:
			all = append(all, node.Lines().Value(source)...)
		case *ast.AutoLink:
			all = append(all, node.Label(source)...)
		case *ast.Text:
			if node.IsRaw() {
				all = append(all, node.Value(source)...)
			} else {
				all = append(all, util.ResolveEntityNames(util.UnescapePunctuations(node.Value(source)))...)
			}
			if node.SoftLineBreak() || node.HardLineBreak() {
				all = append(all, ' ')
			}
		}
		return ast.WalkContinue, nil
	})
	return strings.Join(strings.Fields(string(all)), " ")
}
