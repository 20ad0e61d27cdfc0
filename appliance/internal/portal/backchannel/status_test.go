package backchannel

import "testing"

func TestOutageUsesUpNoRetry(t *testing.T) {
	for want, statuses := range map[outcome][]int{
		accepted:    {200, 204},
		rejected:    {302, 400, 401},
		unreachable: {404, 408, 429, 500, 503, 522},
	} {
		for _, status := range statuses {
			if got := classifyStatus(status); got != want {
				t.Errorf("status %d counts as %s, want %s", status, got, want)
			}
		}
	}
}
