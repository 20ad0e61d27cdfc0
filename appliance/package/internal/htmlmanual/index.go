package main

import (
	"encoding/json"
	"fmt"
	"slices"
)

// indexEntry is one possible search result. static/rank.js describes its fields.
type indexEntry struct {
	URL     string `json:"url"`
	Page    string `json:"page"`
	Heading string `json:"heading"`
	Text    string `json:"text"`
	IsGuide bool   `json:"isGuide"`
}

// formatIndex returns a script, because a page from file:// may not fetch JSON.
func formatIndex(pages []*page) ([]byte, error) {
	var entries []indexEntry
	for _, p := range pages {
		isGuide := !p.isReference() && p.Path != frontPath
		for _, s := range slices.Concat(p.Sections, p.settings) {
			entries = append(entries, indexEntry{URL: p.Path + "#" + s.Anchor, Page: p.Title, Heading: s.Heading, Text: s.text, IsGuide: isGuide})
		}
	}

	encoded, err := json.MarshalIndent(entries, "", "")
	return fmt.Appendf(nil, "window.manualEntries = %s;\n", encoded), err
}
