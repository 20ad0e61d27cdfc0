package main

import "slices"

// group is a section of the front page in the sidebar. One without pages is a link to that section.
type group struct {
	Title, Anchor string
	Pages         []*page
}

func (g group) HasPage(p *page) bool { return slices.Contains(g.Pages, p) }

// buildSidebar puts each page under the first "##" heading of the front page that links to it. The others come last.
func buildSidebar(front *page, pages []*page) (groups []group) {
	unlisted := slices.DeleteFunc(slices.Clone(pages), func(p *page) bool { return p == front })
	for _, s := range front.Sections {
		if s.Level == 2 {
			groups = append(groups, group{Title: s.Heading, Anchor: s.Anchor})
		}
		for _, linked := range s.linkedPages {
			i := slices.IndexFunc(unlisted, func(p *page) bool { return p.Path == linked })
			if i >= 0 && len(groups) > 0 {
				last := &groups[len(groups)-1]
				last.Pages = append(last.Pages, unlisted[i])
				unlisted = slices.Delete(unlisted, i, i+1)
			}
		}
	}
	if len(unlisted) > 0 {
		groups = append(groups, group{Title: "More pages", Pages: unlisted})
	}
	return groups
}
