package node

import "time"

// A post takes a place. One that hangs gives its place up after a moment, and repeats have a few places of their own. So
// a receiver that hangs for some notices still gets the others at once.
const (
	maxPromptPosts           = 64 // for all webhooks
	maxPromptPostsPerWebhook = 16 // 1 while the webhook takes nothing
	maxRepeatsPerWebhook     = 4

	// hangsAfter is the time without an answer from which a post doesn't count as prompt.
	hangsAfter = 500 * time.Millisecond
	// These bound the connections, with those that hang.
	maxPosts, maxPostsPerWebhook = 1024, 128
)

// postCount counts posts that are under way.
type postCount struct{ all, prompt, repeats int }

func (c *postCount) add(isPrompt, isRepeat bool) {
	c.all++
	if isPrompt {
		c.prompt++
	}
	if isRepeat {
		c.repeats++
	}
}

// places decides which posts may begin.
type places struct {
	total     postCount
	byWebhook map[webhookKey]postCount
}

func (p *places) take(h webhookKey, isPrompt, isRepeat bool) {
	count := p.byWebhook[h]
	count.add(isPrompt, isRepeat)
	p.byWebhook[h] = count
	p.total.add(isPrompt, isRepeat)
}

// hasRoom reports whether another post to a webhook may begin. A webhook that takes nothing gets one at a time. Otherwise,
// a tenant whose service is down, with thousands of accounts that wait, would keep the module busy.
func (p *places) hasRoom(h webhookKey, isFailing, isRepeat bool) bool {
	count, promptLimit, repeatLimit := p.byWebhook[h], maxPromptPostsPerWebhook, maxRepeatsPerWebhook
	if isFailing {
		promptLimit, repeatLimit = 1, 1
	}

	return p.total.all < maxPosts && p.total.prompt < maxPromptPosts &&
		count.all < maxPostsPerWebhook && count.prompt < promptLimit && (!isRepeat || count.repeats < repeatLimit)
}
