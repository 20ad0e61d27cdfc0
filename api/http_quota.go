package api

import (
	"cmp"
	"sync"

	"strongroom.internal/cluster/node"
)

// quota bounds how many requests of a kind are under way. A party gets a place only while more are free than it has. So
// one party gets half of them, the next one half of the rest, and a few together still leave some to the others.
type quota struct {
	most int
	each int // of one party, in any case; 0: there is no such bound

	mu    sync.Mutex // guards what follows
	taken int
	of    map[string]int
}

// enter takes a place until leave is called. It is false when there is none for the party.
func (p *quota) enter(party string) (leave func(), ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.of[party] >= p.most-p.taken || p.each > 0 && p.of[party] >= p.each {
		return nil, false
	}
	if p.of == nil {
		p.of = map[string]int{}
	}
	p.taken++
	p.of[party]++
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.taken--
		if p.of[party]--; p.of[party] == 0 {
			delete(p.of, party)
		}
	}, true
}

func (p *quota) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.taken
}

// quotaFor is the quota that an operation's requests share.
func (a *API) quotaFor(o *operation) *quota {
	switch {
	case o.allowed == anybody:
		return &a.anonymousQuota
	case o.maxWait != 0:
		return &a.longPollQuota
	}
	return &a.requestQuota
}

// quotaParty returns whose quota a request uses: that of a tenant, of all strangers, or of one operator, auditor or node.
func (e *exchange) quotaParty() string {
	if !e.identified {
		return "(strangers)" // no tenant's name has parentheses
	}
	return quotaPartyOf(e.caller)
}

func quotaPartyOf(c node.Caller) string { return cmp.Or(c.Tenant, c.Identity) }
