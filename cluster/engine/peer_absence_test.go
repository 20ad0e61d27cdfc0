package engine_test

import (
	"slices"
	"testing"
	"time"
)

// listCutLinks returns each pair of nodes of which the first reports that it can't reach the second.
func (c *testCluster) listCutLinks() (links [][2]string) {
	for _, n := range c.nodes {
		if n.engine == nil {
			continue
		}
		for _, m := range n.engine.Status().Members {
			if m.OnlyReachedBy != "" {
				links = append(links, [2]string{n.id, m.ID})
			}
		}
	}
	return links
}

func TestCutLinkBetweenFollowersIsReportedWhileItLasts(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *testCluster) {
		a, b := c.nodes[(c.leader()+1)%3], c.nodes[(c.leader()+2)%3]
		<-time.After(10 * time.Second)
		c.net.cut(a.address+b.address, b.address+a.address)
		<-time.After(20 * time.Second)

		links := c.listCutLinks()
		if len(links) != 2 || !slices.Contains(links, [2]string{a.id, b.id}) || !slices.Contains(links, [2]string{b.id, a.id}) {
			t.Errorf("between %s and %s, the cut links are %v", a.id, b.id, links)
		}

		c.net.heal()
		<-time.After(7 * time.Second)
		if links := c.listCutLinks(); links != nil {
			t.Errorf("after the repair: %v", links)
		}
	})
}

func TestNodeThatGoesAndComesIsNoCutLink(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *testCluster) {
		follower := (c.leader() + 1) % 3
		for _, change := range []func(){
			func() {}, func() { c.crash(follower) }, func() { c.start(follower) }, func() { c.cut(follower) }, c.net.heal,
		} {
			change()
			for range 100 {
				<-time.After(200 * time.Millisecond)
				if links := c.listCutLinks(); links != nil {
					t.Fatalf("the cut links are %v", links)
				}
			}
		}
	})
}
