package oidc

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/hashicorp/go-hclog"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func findSigningKeyID(t *testing.T, k *TokenKeys, at time.Time) string {
	t.Helper()
	key, err := k.findSigningKey(jose.RS256, at)
	check(t, err)
	return key.KeyID
}

func TestTokenKeyIsPublishedBeforeAndAfterItSigns(t *testing.T) {
	path, now, said := t.TempDir()+"/keys.pem", time.Now(), new(bytes.Buffer)
	log := hclog.New(&hclog.LoggerOptions{Output: said})
	old, err := PlanKey(path, now.Add(-400*day))
	check(t, err)
	k, err := (KeySource{File: path}).Open(log)
	if check(t, err); !strings.Contains(said.String(), "more than a year old") {
		t.Errorf("no warning: %s", said)
	}
	next, err := PlanKey(path, now)
	check(t, err)
	if again, err := PlanKey(path, now.Add(day)); err != nil || again != next {
		t.Errorf("the second plan is %v, %v; the first was %v", again, err, next)
	}
	for _, c := range []struct {
		after     time.Duration
		signs     Planned
		published int
	}{{time.Minute, old, 2}, {3*day - time.Minute, old, 2}, {3 * day, next, 2}, {10*day - time.Minute, next, 2}, {11 * day, next, 1}} {
		at := now.Add(c.after)
		set, err := json.Marshal(k.Set(at))
		if check(t, err); findSigningKeyID(t, k, at) != c.signs.ID || bytes.Count(set, []byte(`"x5c"`)) != c.published || bytes.Contains(set, []byte(`"d"`)) {
			t.Errorf("after %v, %s signs, and the set is %s", c.after, findSigningKeyID(t, k, at), set)
		}
	}

	check(t, os.Chtimes(path, now, now.Add(2*day)))
	if _, err := (KeySource{File: path}).Open(log); err != nil || !strings.Contains(said.String(), "less than two days") {
		t.Errorf("a file that came late: %v, %s", err, said)
	}
	check(t, os.Truncate(path, 3000))
	if _, err := PlanKey(path, now); err == nil || findSigningKeyID(t, k, now.Add(12*day)) != next.ID {
		t.Error("a damaged file was overwritten, or has ended the keys in use")
	}

	// The same keys serve as those of a client that changes them.
	path += ".json"
	publish := func(key tokenKey) {
		text, _ := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{key.Public()}})
		check(t, os.WriteFile(path, text, 0o600))
	}
	publish(k.fileKeys[0])
	client, err := KeysIn(path, log)
	check(t, err)
	has := func(id string, after time.Duration) bool {
		keys, err := client.findKeys(t.Context(), id, now.Add(after))
		return err == nil && len(keys) == 1
	}
	unknown := has(next.ID, 0)
	publish(k.fileKeys[1])
	if unknown || has(next.ID, time.Second) || !has(next.ID, time.Minute) || has(old.ID, 2*time.Minute) {
		t.Error("a client's new key must be read after a pause, and end the old one")
	}
	if check(t, os.Remove(path)); !has(next.ID, day) {
		t.Error("a failure has ended the client's keys")
	}
}

func TestTokenKeyEndsWithItsFile(t *testing.T) {
	path, now := t.TempDir()+"/keys.pem", time.Now()
	planKey := func(mode os.FileMode) string {
		planned, err := PlanKey(path, now)
		check(t, err)
		check(t, os.Chmod(path, mode))
		check(t, os.Chtimes(path, now, now))
		return planned.ID
	}
	stolen := planKey(0o600)
	k, err := (KeySource{File: path}).Open(hclog.NewNullLogger())
	check(t, err)
	expectKey := func(after, want string) {
		t.Helper()
		now = now.Add(time.Hour)
		key, _ := k.findSigningKey(jose.RS256, now)
		published, health := len(k.Set(now).Keys), k.CheckFile(t.Context())
		if key.KeyID != want || (published == 0) != (want == "") || (health != nil) != (want == "") {
			t.Errorf("after %s, %q signs, %d are published, and the check says %v", after, key.KeyID, published, health)
		}
	}

	check(t, os.Chmod(path, 0o644))
	expectKey("a wrong mode", stolen)

	check(t, os.Remove(path))
	next := planKey(0o044) // only root can open it, and then refuses the mode
	expectKey("a replacement that can't be read", "")
	check(t, os.Chmod(path, 0o600))
	expectKey("the correction", next)

	planKey(0o044)
	expectKey("a planned change that can't be read", next)
	check(t, os.Remove(path))
	expectKey("a deletion", "")
}

func TestDamagedKeyFileRevokesTheKeyUnlessItIsStillInIt(t *testing.T) {
	path, now := t.TempDir()+"/keys.pem", time.Now()
	oldKey, err := newTokenKey(now, now)
	check(t, err)
	newKey, err := newTokenKey(now, now)
	check(t, err)
	replaced, rotated := string(newKey.pem), string(oldKey.pem)+string(newKey.pem)

	for name, c := range map[string]struct {
		text   string
		age    time.Duration
		isKept bool
	}{
		"a replacement that is cut off":     {replaced[:2000], time.Minute, false},
		"a replacement without line breaks": {strings.ReplaceAll(replaced, "\n", " "), time.Minute, false},
		"an emptied file":                   {"", time.Minute, false},
		"a file that is too large":          {strings.Repeat(replaced, 100), time.Minute, false},
		"a copy that has just begun":        {"", 0, true},
		"a rotation that is cut off":        {rotated[:2000], time.Minute, true},
		"a rotation without line breaks":    {strings.ReplaceAll(rotated, "\n", " "), time.Minute, true},
	} {
		check(t, os.WriteFile(path, oldKey.pem, 0o600))
		k, err := (KeySource{File: path}).Open(hclog.NewNullLogger())
		check(t, err)

		later := now.Add(time.Hour)
		check(t, os.WriteFile(path, []byte(c.text), 0o600))
		check(t, os.Chtimes(path, later, later.Add(-c.age)))
		_, err = k.findSigningKey(jose.RS256, later)
		if isPublished := len(k.Set(later).Keys) > 0; isPublished != c.isKept || (err == nil) != c.isKept {
			t.Errorf("after %s, the old key is published: %t; signing gives %v", name, isPublished, err)
		}

		check(t, os.WriteFile(path, newKey.pem, 0o600))
		if findSigningKeyID(t, k, later.Add(time.Minute)) != newKey.KeyID {
			t.Errorf("after %s, a good copy isn't used", name)
		}
	}
}

func TestRedirectURIsAreExactAndEncrypted(t *testing.T) {
	for _, bad := range []string{
		"http://app.example/", "https://*.example/", "https://app.example/#x", "/back", "javascript:alert(1)", "https://me@app.example/", "https://a;b/",
	} {
		if checkURL(bad) == nil {
			t.Errorf("%s is taken", bad)
		}
	}
}
