package main

import (
	"bytes"
	"embed"
	"fmt"
	"html/template"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// site has the files of the HTML manual, by their paths.
type site map[string][]byte

var (
	//go:embed page.html static
	assets embed.FS
	layout = template.Must(template.ParseFS(assets, "page.html"))
)

func buildSite(source fs.FS) (site, error) {
	pages, err := readPages(source)
	if err != nil {
		return nil, err
	}
	front := slices.IndexFunc(pages, func(p *page) bool { return p.Path == frontPath })
	if front < 0 {
		return nil, fmt.Errorf("the source folder has no %s", frontSource)
	}

	listed := slices.DeleteFunc(slices.Clone(pages), (*page).isChangelog)
	files, sidebar := site{}, buildSidebar(pages[front], listed)
	for _, p := range pages {
		if files[p.Path], err = layOutPage(p, sidebar); err != nil {
			return nil, err
		}
		if err := files.copyFiles(source, p.linkedFiles); err != nil {
			return nil, fmt.Errorf("copying a file for %s: %w", p.Path, err)
		}
	}
	if files["static/index.js"], err = formatIndex(listed); err != nil {
		return nil, err
	}
	static, _ := fs.Glob(assets, "static/*") // the pattern is right
	return files, files.copyFiles(assets, static)
}

func readPages(source fs.FS) (pages []*page, err error) {
	err = fs.WalkDir(source, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".md" {
			return err
		}
		text, err := fs.ReadFile(source, name)
		if err != nil {
			return err
		}
		p, err := renderPage(name, text)
		pages = append(pages, p)
		return err
	})
	return pages, err
}

func layOutPage(p *page, sidebar []group) ([]byte, error) {
	var html bytes.Buffer
	root := strings.Repeat("../", strings.Count(p.Path, "/"))
	err := layout.Execute(&html, map[string]any{"Page": p, "Sidebar": sidebar, "Root": root})
	return html.Bytes(), err
}

func (s site) copyFiles(from fs.FS, names []string) (err error) {
	for _, name := range names {
		if s[name], err = fs.ReadFile(from, name); err != nil {
			return err
		}
	}
	return nil
}
