package fence

import "testing"

func TestNodeRetriesToCatchUpOnlyWhileItHearsALeader(t *testing.T) {
	const never = 1000
	type outcome struct {
		tries               int
		hasQuorum, isBehind bool
	}

	for name, c := range map[string]struct {
		catchesUpAt, losesLeaderAt int
		want                       outcome
	}{
		"up to date":      {1, never, outcome{tries: 1, hasQuorum: true}},
		"slow":            {5, never, outcome{tries: 5, hasQuorum: true}},
		"too slow":        {never, never, outcome{tries: 5, isBehind: true}},
		"alone":           {never, 1, outcome{tries: 1}},
		"leader has gone": {never, 3, outcome{tries: 3}},
	} {
		var got outcome
		catchUp := func() bool {
			got.tries++
			return got.tries >= c.catchesUpAt
		}

		got.hasQuorum, got.isBehind = retryCatchUp(catchUp, func() bool { return got.tries < c.losesLeaderAt })
		if got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
