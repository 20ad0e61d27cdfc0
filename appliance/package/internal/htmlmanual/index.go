package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"strongroom.internal/appliance/package/internal/redirect"
)

// indexEntry is one possible search result. static/rank.js describes its fields.
type indexEntry struct {
	URL     string `json:"url"`
	Page    string `json:"page"`
	Heading string `json:"heading"`
	Text    string `json:"text"`
	IsGuide bool   `json:"isGuide"`
	IsMoved bool   `json:"isMoved,omitempty"`
}

// formatIndex returns a script, because a page from file:// may not fetch JSON.
func formatIndex(pages []*page, redirects []redirect.Redirect) ([]byte, error) {
	var entries []indexEntry
	for _, p := range pages {
		isGuide := !p.isReference() && p.Path != frontPath
		for _, s := range slices.Concat(p.Sections, p.settings) {
			entries = append(entries, indexEntry{URL: p.Path + "#" + s.Anchor, Page: p.Title, Heading: s.Heading, Text: s.text, IsGuide: isGuide})
		}
	}

	for _, r := range redirects {
		entries = append(entries, indexEntry{
			URL: toHTMLPath(r.Page) + r.Fragment, Page: r.OldPage, Heading: cmp.Or(r.OldHeading, r.OldPage),
			Text: "Moved to " + r.Page + r.Fragment, IsMoved: true,
		})
	}

	encoded, err := json.MarshalIndent(entries, "", "")
	return fmt.Appendf(nil, "window.manualEntries = %s;\n", encoded), err
}
