package oidc

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"strongroom.internal/hsm"
)

const (
	watchEvery = time.Second
	trialEvery = 10 * time.Second
	measureFor = 500 * time.Millisecond
	// rushTime is the time within which everybody is assumed to want one token.
	rushTime = 10 * time.Minute
)

var errNoOwnKey = errors.New("this machine's module has none of the keys in public_keys_dir; `strongroom connect portal key` makes one")

// findModuleKey returns the current one of the published keys that the module has.
func (k *TokenKeys) findModuleKey(algorithm jose.SignatureAlgorithm, now time.Time) (tokenKey, error) {
	login := k.module.login.Load()
	if login.err != nil {
		return tokenKey{}, login.err
	}
	_, published := k.listPublishedKeys(now)
	own := slices.DeleteFunc(published.filterByAlgorithm(algorithm), func(key tokenKey) bool { return login.signers[key.KeyID] == nil })
	if len(own) == 0 {
		return tokenKey{}, errNoOwnKey
	}
	key := own.findCurrent(now)
	key.signer = moduleSigner{connection: k.module, key: key}
	return key, nil
}

// trialDigest is that of something that is no token.
var trialDigest = sha256.Sum256([]byte("strongroom/token-key-trial/v1"))

func (k *TokenKeys) signTrial(algorithm jose.SignatureAlgorithm) error {
	key, err := k.findModuleKey(algorithm, time.Now())
	if err != nil {
		return err
	}
	_, err = key.signer.Sign(rand.Reader, trialDigest[:], crypto.SHA256)
	return err
}

// moduleWatch is what Watch remembers between its rounds.
type moduleWatch struct {
	keys      *TokenKeys
	published keySchedule // when the module was last opened
	triedAt   time.Time
	logged    string // the last failure
}

// Watch opens the module, and keeps it usable until stop is called. A failure is logged, and ends nothing: the portal's pages need no key.
func (k *TokenKeys) Watch() (stop func()) {
	if !k.IsInModule() {
		return func() {}
	}
	watch := &moduleWatch{keys: k}
	watch.tryModuleIfDue()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer k.module.close()
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-time.After(watchEvery):
				watch.tryModuleIfDue()
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// tryModuleIfDue makes a test signature when one is due, and records the result. It reopens the module after a failure,
// and when the keys have changed: some libraries don't show keys that another process has generated.
func (w *moduleWatch) tryModuleIfDue() {
	module := w.keys.module
	_, published := w.keys.listPublishedKeys(time.Now())
	hasSameKeys := slices.EqualFunc(published, w.published, func(x, y tokenKey) bool { return x.KeyID == y.KeyID })
	var err error
	if !hasSameKeys || module.queue.getFailure() != nil {
		w.published, err = published, module.reopen()
	} else if time.Since(w.triedAt) < trialEvery {
		return
	}
	w.triedAt = time.Now()
	if err == nil {
		err = w.keys.signTrial(jose.RS256)
	}
	if err == nil {
		module.queue.recordTrial(time.Since(w.triedAt))
	} else {
		module.queue.setFailure(err)
	}
	w.logChange(explainModuleError(err))
}

func (w *moduleWatch) logChange(err error) {
	switch {
	case err != nil && err.Error() != w.logged:
		w.logged = err.Error()
		w.keys.log.Error("this portal signs no ID tokens", "error", err)
	case err == nil && w.logged != "":
		w.logged = ""
		w.keys.log.Info("this portal signs ID tokens again")
	}
}

// explainModuleError adds advice for the portal's administrator to an error of the module.
// It doesn't wrap the error, which would then get the advice that is meant for nodes.
func explainModuleError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, hsm.ErrPIN):
		return fmt.Errorf("oidc.module: %s; correct pin_file, and restart the portal", err.Error())
	}
	return fmt.Errorf(`oidc.module: %s. See "The signing key" in oidc.md`, err.Error())
}

// CheckModule is the health check of keys in a module: it returns what Watch has last found.
func (k *TokenKeys) CheckModule(context.Context) error {
	return explainModuleError(k.module.queue.getFailure())
}

// ModuleSpeed is how fast a module signs, one token after the other, with the slowest algorithm that is in use.
type ModuleSpeed struct {
	Module          string  `json:"module,omitzero"`
	TokensPerSecond float64 `json:"tokens_per_second,omitzero"`
	People          int     `json:"people_in_10_minutes,omitzero"` // with one token each
}

// MeasureModule opens the module, logs its weaknesses, and closes it for good. It is for keys that nobody watches.
func (k *TokenKeys) MeasureModule() (ModuleSpeed, error) {
	defer k.module.close()
	if err := k.module.reopen(); err != nil {
		return ModuleSpeed{}, explainModuleError(err)
	}
	module := k.module.login.Load().module
	info := module.Info()
	k.warnOfWeakModule(module)
	rate := math.Inf(1)
	for _, algorithm := range k.ListAlgorithms() {
		began, count := time.Now(), 0.0
		for ; count < 3 || time.Since(began) < measureFor; count++ {
			if err := k.signTrial(algorithm); err != nil {
				return ModuleSpeed{}, explainModuleError(err)
			}
		}
		rate = min(rate, count/time.Since(began).Seconds())
	}
	rate = math.Round(rate*10) / 10
	return ModuleSpeed{
		Module:          strings.Join(strings.Fields(info.Kind+": "+info.Manufacturer+" "+info.Model), " "),
		TokensPerSecond: rate, People: int(math.Round(rate * rushTime.Seconds())),
	}, nil
}

func (k *TokenKeys) warnOfWeakModule(module hsm.SigningModule) {
	if err := k.module.callWithTimeout(module.CheckFitness); errors.Is(err, hsm.ErrSharedWithNode) {
		k.log.Warn("oidc.module: " + err.Error())
	}
	if warning := module.Info().Warning; warning != "" {
		k.log.Warn("oidc.module: " + warning)
	}
	if strings.HasPrefix(module.Info().Model, "SoftHSM") {
		k.log.Warn("oidc.module: SoftHSM keeps its keys in files, so a copy of those and of pin_file signs; use it only for trials")
	}
}
