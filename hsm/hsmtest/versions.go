package hsmtest

import (
	"errors"
	"fmt"
	"testing"

	"strongroom.internal/hsm"
)

// Receive gives a module all keys that the safe has.
func (m Module) Receive(t testing.TB, safe Module) {
	t.Helper()
	fatalIfError(t, m.ImportFrom(t.Context(), safe.trustAndExport(t, must[[]byte](t)(m.CreateTransportKey(t.Context())), hsm.AllKeys)))
}

// trustAndExport marks a transport key trusted as the security officer, and exports keys to it.
func (m Module) trustAndExport(t testing.TB, transport []byte, version uint32) hsm.KeyPackage {
	t.Helper()
	m.Trust(t, transport)
	return must[hsm.KeyPackage](t)(m.ExportTo(t.Context(), transport, version))
}

// testKeyVersions: the safe makes a second version, a node takes it in beside the first, and seals under it when it is told to. The
// safe got its own keys from another one, and can do what that one can.
func (s Suite) testKeyVersions(t *testing.T) {
	first, safe := s.newModuleWithKey(t, hsm.PoolConfig{}), s.newEmptyModule(t, hsm.PoolConfig{})
	spare := must[[]byte](t)(safe.CreateSpareKey(t.Context()))
	fatalIfError(t, safe.ImportFrom(t.Context(), first.trustAndExport(t, spare, hsm.AllKeys)))
	r := s.NewRig(t)
	node := Start(t, r, r.Open(t), hsm.PoolConfig{})
	node.Receive(t, safe)
	old := node.importSeed(t, bindingFor("a"), hsm.SHA1, randomBytes(20))

	for version, why := range map[uint32]string{0: "there is none", 1: "it exists"} {
		if err := safe.CreateWrappingKey(t.Context(), version); err == nil {
			t.Errorf("version %d was made: %s", version, why)
		}
	}
	if err := s.newEmptyModule(t, hsm.PoolConfig{}).CreateWrappingKey(t.Context(), 2); !errors.Is(err, hsm.ErrNoKey) {
		t.Errorf("version 2 before version 1: %v", err)
	}
	fatalIfError(t, safe.CreateWrappingKey(t.Context(), 2))

	// The transport key waits for the package, also while the node is down.
	transport := must[[]byte](t)(node.CreateTransportKey(t.Context()))
	fatalIfError(t, node.Close())
	pack := safe.trustAndExport(t, transport, 2)
	if len(pack.Wrapping) != 1 || pack.Binding != nil {
		t.Errorf("%d versions were wrapped, want the new one alone", len(pack.Wrapping))
	}
	if _, err := safe.ExportTo(t.Context(), transport, 3); !errors.Is(err, hsm.ErrNoKey) {
		t.Errorf("wrapping a version that there isn't: %v", err)
	}
	node = Start(t, r, r.Open(t), hsm.PoolConfig{})
	fatalIfError(t, node.ImportFrom(t.Context(), pack))
	joiner := s.newEmptyModule(t, hsm.PoolConfig{})
	fresh := safe.trustAndExport(t, must[[]byte](t)(joiner.CreateTransportKey(t.Context())), 2)
	if err := joiner.ImportFrom(t.Context(), fresh); err == nil || errors.Is(err, hsm.ErrGone) {
		t.Errorf("a module without a binding key took a new version in: %v", err)
	}
	want := must[[]hsm.KeyCheck](t)(safe.KeyChecks(t.Context()))
	if got := must[[]hsm.KeyCheck](t)(node.KeyChecks(t.Context())); len(got) != 3 || !equalChecks(got, want) {
		t.Errorf("check values %v at the node, %v at the safe", got, want)
	}

	if sealed := node.importSeed(t, bindingFor("b"), hsm.SHA1, randomBytes(20)); sealed.KeyVersion != 1 {
		t.Errorf("version %d seals and was not chosen", sealed.KeyVersion)
	}
	fatalIfError(t, node.Close())
	node = Start(t, r, r.Open(t), hsm.PoolConfig{})
	if _, _, err := node.GenerateSeed(t.Context(), bindingFor("b"), hsm.SHA1, nil); err == nil {
		t.Error("a seed was sealed, and nobody chose one of two versions")
	}
	for version := uint32(1); version <= 2; version++ {
		node.SealUnder(version)
		sealed := node.importSeed(t, bindingFor("b"), hsm.SHA1, randomBytes(20))
		if sealed.KeyVersion != version {
			t.Errorf("sealed under version %d, want %d", sealed.KeyVersion, version)
		}
		for _, m := range []Module{safe, node} {
			_, err := m.mac(t.Context(), bindingFor("b"), sealed, counterMessage(1))
			fatalIfError(t, err)
		}
	}
	_, err := node.mac(t.Context(), bindingFor("a"), old, counterMessage(1))
	fatalIfError(t, err)
	s.testForeignVersionsRefused(t, node)
}

// testForeignVersionsRefused: a package that doesn't agree with what the node has leaves nothing on it.
func (s Suite) testForeignVersionsRefused(t *testing.T, node Module) {
	before := must[[]hsm.KeyCheck](t)(node.KeyChecks(t.Context()))
	stranger := s.newModuleWithKey(t, hsm.PoolConfig{})
	for version := uint32(2); version <= 3; version++ {
		fatalIfError(t, stranger.CreateWrappingKey(t.Context(), version))
	}
	pack := stranger.trustAndExport(t, must[[]byte](t)(node.CreateTransportKey(t.Context())), hsm.AllKeys)
	if err := node.ImportFrom(t.Context(), pack); err == nil {
		t.Error("another cluster's keys were taken in")
	}

	for name, change := range map[string]func([]hsm.WrappedKey) []hsm.WrappedKey{
		"out of order": func(w []hsm.WrappedKey) []hsm.WrappedKey { return []hsm.WrappedKey{w[1], w[0], w[2]} },
		"twice":        func(w []hsm.WrappedKey) []hsm.WrappedKey { return []hsm.WrappedKey{w[0], w[2], w[2]} },
		"empty":        func(w []hsm.WrappedKey) []hsm.WrappedKey { return []hsm.WrappedKey{w[0], {Version: 3}} },
		"zero":         func(w []hsm.WrappedKey) []hsm.WrappedKey { return []hsm.WrappedKey{{Blob: w[0].Blob}} },
		"too many":     func([]hsm.WrappedKey) []hsm.WrappedKey { return make([]hsm.WrappedKey, 17) },
	} {
		strange := pack
		strange.Wrapping = change(pack.Wrapping)
		// It is refused before the transport key, which is gone, is looked for.
		if err := node.ImportFrom(t.Context(), strange); err == nil || errors.Is(err, hsm.ErrNoKey) {
			t.Errorf("a package with a version %s: %v", name, err)
		}
	}

	if after := must[[]hsm.KeyCheck](t)(node.KeyChecks(t.Context())); !equalChecks(before, after) {
		t.Errorf("check values %v, then %v", before, after)
	}
}

// testResealing: all records go from version 1 to version 2, and version 1 ends.
func (s Suite) testResealing(t *testing.T) {
	safe, node := s.newModuleWithKey(t, hsm.PoolConfig{}), s.newEmptyModule(t, hsm.PoolConfig{})
	node.Receive(t, safe)
	keys := node.makeClusterKeys(t)
	fatalIfError(t, node.InstallClusterKeys(t.Context(), keys))
	code := must[[][]byte](t)(node.KeyedMAC(t.Context(), hsm.KeyCode, [][]byte{counterMessage(1)}))
	var sealed []hsm.SealedSeed
	var macs [][]byte
	for i, h := range s.supportedHashes() {
		sealed = append(sealed, node.importSeed(t, bindingFor(fmt.Sprint(i)), h.hash, randomBytes(20)))
		macs = append(macs, must[[][]byte](t)(node.mac(t.Context(), bindingFor(fmt.Sprint(i)), sealed[i], counterMessage(1)))[0])
	}
	fatalIfError(t, safe.CreateWrappingKey(t.Context(), 2))
	node.Receive(t, safe)
	node.SealUnder(2)
	safe.SealUnder(2)

	if _, err := safe.Reseal(t.Context(), 1, sealed[0].Blob); !errors.Is(err, hsm.ErrNoKey) {
		t.Errorf("resealing before it was started: %v", err)
	}
	if err := safe.StartResealing(t.Context()); !errors.Is(err, hsm.ErrNoKey) {
		t.Errorf("starting without a key: %v", err)
	}
	transport := must[[]byte](t)(safe.CreateResealingKey(t.Context()))
	if err := safe.StartResealing(t.Context()); !errors.Is(err, hsm.ErrUntrusted) {
		t.Errorf("starting without the security officer: %v", err)
	}
	safe.Trust(t, transport)
	fatalIfError(t, safe.StartResealing(t.Context()))
	reseal := func(blob []byte) []byte {
		t.Helper()
		return must[[]byte](t)(safe.Reseal(t.Context(), 1, blob))
	}
	s.testWrongResealedBlobsRefused(t, node, keys, sealed, reseal)

	for i := range sealed {
		b := bindingFor(fmt.Sprint(i))
		next := must[hsm.SealedSeed](t)(node.ReplaceSeed(t.Context(), b, sealed[i], reseal(sealed[i].Blob)))
		if next.KeyVersion != 2 || next.Hash != sealed[i].Hash || len(next.Blob) != len(sealed[i].Blob) {
			t.Errorf("%v was replaced by %v", sealed[i], next)
		}
		sealed[i] = next
	}
	for i := range keys {
		keys[i] = must[hsm.SealedKey](t)(node.ReplaceClusterKey(t.Context(), keys[i], reseal(keys[i].Blob)))
	}

	if err := node.DestroyWrappingKey(t.Context(), 1); err == nil {
		t.Error("version 1 was destroyed, and installed keys are sealed under it")
	}
	fatalIfError(t, node.InstallClusterKeys(t.Context(), keys))
	if err := node.DestroyWrappingKey(t.Context(), 2); err == nil {
		t.Error("the version that seals was destroyed")
	}
	fatalIfError(t, node.DestroyWrappingKey(t.Context(), 1))
	fatalIfError(t, node.DestroyWrappingKey(t.Context(), 1))
	w := populatedModule{Module: node, changes: &statusLog{}, sealed: sealed, macs: macs, code: code[0]}
	fatalIfError(t, w.checkAllKeysWork(t))
	node.Remove(t)
	node.checkUntil(t, hsm.Gone)
	node.Return(t)
	node.checkUntil(t, hsm.Ready)
	fatalIfError(t, w.checkAllKeysWork(t))
	if next := node.importSeed(t, bindingFor("new"), hsm.SHA1, randomBytes(20)); next.KeyVersion != 2 {
		t.Errorf("after the module was lost, version %d seals", next.KeyVersion)
	}
}

// testWrongResealedBlobsRefused: a node takes nothing but its own old seeds and keys, and stays well whatever it is given.
func (s Suite) testWrongResealedBlobsRefused(
	t *testing.T, node Module, keys []hsm.SealedKey, sealed []hsm.SealedSeed, reseal func([]byte) []byte,
) {
	damaged := reseal(sealed[0].Blob)
	damaged[9] ^= 1
	for name, blob := range map[string][]byte{
		"another seed": reseal(sealed[1].Blob), "the last seed": reseal(sealed[len(sealed)-1].Blob),
		"a cluster's key": reseal(keys[2].Blob), "a signing key": reseal(keys[0].Blob), "the old blob": sealed[0].Blob, "a damaged blob": damaged, "nothing": nil,
		"a few bytes": {1, 2, 3}, "zeros": make([]byte, 72), "much": make([]byte, 1<<16),
	} {
		if _, err := node.ReplaceSeed(t.Context(), bindingFor("0"), sealed[0], blob); !errors.Is(err, hsm.ErrAnotherKey) {
			t.Errorf("%s in the place of a seed: %v, want ErrAnotherKey", name, err)
		}
		for _, key := range []hsm.SealedKey{keys[1], keys[3]} {
			if _, err := node.ReplaceClusterKey(t.Context(), key, blob); !errors.Is(err, hsm.ErrAnotherKey) {
				t.Errorf("%s in the place of the %s key: %v, want ErrAnotherKey", name, key.Name, err)
			}
		}
	}

	good := reseal(sealed[0].Blob)
	if _, err := node.ReplaceSeed(t.Context(), bindingFor("1"), sealed[0], good); !errors.Is(err, hsm.ErrTag) {
		t.Errorf("a record of another account: %v", err)
	}
	swapped := keys[2]
	swapped.Name = hsm.KeyPepper
	if _, err := node.ReplaceClusterKey(t.Context(), swapped, reseal(keys[2].Blob)); !errors.Is(err, hsm.ErrTag) {
		t.Errorf("a record of another key: %v", err)
	}
	if state := node.State(); state.Status != hsm.Ready || state.Recoveries != 0 {
		t.Errorf("the node's module: %+v", state)
	}
}

// testPings checks that health checks pass while versions of the wrapping key are created and destroyed, and fail once
// the module is removed.
func (s Suite) testPings(t *testing.T) {
	m := s.newModuleWithKey(t, hsm.PoolConfig{Sessions: 1})
	session := must[hsm.Session](t)(m.Backend.OpenSession(t.Context()))
	defer func() { _ = session.Close() }()
	for version := uint32(2); version <= 4; version++ {
		fatalIfError(t, session.Ping())
		fatalIfError(t, m.CreateWrappingKey(t.Context(), version))
		fatalIfError(t, session.Ping())
		m.SealUnder(version)
		m.importSeed(t, bindingFor("a"), hsm.SHA1, randomBytes(20)) // the key's handle is remembered
		fatalIfError(t, m.DestroyWrappingKey(t.Context(), version-1))
		for range 12 {
			fatalIfError(t, session.Ping())
		}
	}
	m.Remove(t)
	defer m.Return(t)
	if err := session.Ping(); !errors.Is(err, hsm.ErrGone) {
		t.Errorf("a ping without the token: %v", err)
	}
}
