package oidc

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/rsa"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"strongroom.internal/hsm"
)

// moduleConnection shares a module among requests, and opens it again after a failure. No caller waits for a module that hangs.
type moduleConnection struct {
	open  func() (hsm.SigningModule, error)
	calls chan struct{} // has an element for each call that hasn't returned
	queue signingQueue
	login atomic.Pointer[moduleLogin]
	mu    sync.RWMutex // held for reading by each signature, and for writing while the login is replaced
}

// moduleLogin is the result of opening the module once.
type moduleLogin struct {
	module  hsm.SigningModule        // nil after an error
	signers map[string]crypto.Signer // by key id
	err     error
}

// moduleTimeout bounds the wait for a signature, including that in the queue.
const moduleTimeout = 20 * time.Second

var (
	errModuleHangs  = fmt.Errorf("the module hasn't answered for %v", moduleTimeout)
	errModuleClosed = errors.New("the module is closed")
)

func newModuleConnection(open func() (hsm.SigningModule, error)) *moduleConnection {
	m := &moduleConnection{open: open, calls: make(chan struct{}, maxQueue)}
	m.queue.failure = errors.New("the module hasn't been opened yet")
	m.login.Store(&moduleLogin{err: m.queue.failure})
	return m
}

// callWithTimeout runs a call to the module, and waits at most moduleTimeout.
// A slower call keeps running, because nothing can interrupt a driver.
func (m *moduleConnection) callWithTimeout(call func() error) error {
	timeout, done := time.After(moduleTimeout), make(chan error, 1)
	select {
	case m.calls <- struct{}{}:
	case <-timeout:
		return errModuleHangs
	}
	go func() {
		done <- call()
		<-m.calls
	}()
	select {
	case err := <-done:
		return err
	case <-timeout:
		return errModuleHangs
	}
}

func logInToModule(open func() (hsm.SigningModule, error)) *moduleLogin {
	module, err := open()
	if err != nil {
		return &moduleLogin{err: err}
	}
	keys, err := module.ListKeys()
	if err != nil {
		return &moduleLogin{err: errors.Join(err, module.Close())}
	}
	login := &moduleLogin{module: module, signers: map[string]crypto.Signer{}}
	for _, key := range keys {
		login.signers[computeKeyID(key.Public())] = key
	}
	return login
}

// isFinal reports whether the module must not be opened again. Each try with a wrong PIN brings a token closer to locking.
func (l *moduleLogin) isFinal() bool {
	return errors.Is(l.err, hsm.ErrPIN) || errors.Is(l.err, errModuleClosed)
}

func (l *moduleLogin) close() {
	if l.module != nil {
		_ = l.module.Close() // it has nothing to save
	}
}

// sign signs a digest in the module. It verifies the result, because a faulty RSA signature reveals the key.
func (l *moduleLogin) sign(key tokenKey, digest []byte) ([]byte, error) {
	if l.err != nil {
		return nil, l.err
	}
	signer := l.signers[key.KeyID]
	if signer == nil {
		return nil, errNoOwnKey
	}
	signature, err := signer.Sign(rand.Reader, digest, crypto.SHA256)
	if err == nil && !isValidSignature(key.Key, digest, signature) {
		return nil, errors.New("the module has computed a wrong signature")
	}
	return signature, err
}

func isValidSignature(public crypto.PublicKey, digest, signature []byte) bool {
	switch public := public.(type) {
	case *rsa.PublicKey:
		return rsa.VerifyPKCS1v15(public, crypto.SHA256, digest, signature) == nil
	case *ecdsa.PublicKey:
		return ecdsa.VerifyASN1(public, digest, signature)
	}
	return false
}

// replaceLogin opens the module again, unless somebody else has done that since the caller saw this login.
func (m *moduleConnection) replaceLogin(seen *moduleLogin) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.login.Load() == seen && !seen.isFinal() {
		seen.close()
		m.login.Store(logInToModule(m.open))
	}
	return m.login.Load().err
}

func (m *moduleConnection) reopen() error {
	seen := m.login.Load()
	return m.callWithTimeout(func() error { return m.replaceLogin(seen) })
}

func (m *moduleConnection) close() error {
	return m.callWithTimeout(func() error {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.login.Swap(&moduleLogin{err: errModuleClosed}).close()
		return nil
	})
}

func (m *moduleConnection) signOnce(key tokenKey, digest []byte) (signature []byte, used *moduleLogin, err error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	used = m.login.Load()
	signature, err = used.sign(key, digest)
	return signature, used, err
}

// moduleSigner is a key in the module that outlasts a login.
type moduleSigner struct {
	connection *moduleConnection
	key        tokenKey
}

func (s moduleSigner) Public() crypto.PublicKey { return s.key.Key }

// Sign implements crypto.Signer.
// After a failure it retries once with a new login, because the cluster has already logged the token.
func (s moduleSigner) Sign(_ io.Reader, digest []byte, _ crypto.SignerOpts) ([]byte, error) {
	var signature []byte
	err := s.connection.callWithTimeout(func() (err error) {
		var used *moduleLogin
		if signature, used, err = s.connection.signOnce(s.key, digest); err == nil {
			return nil
		}
		if err = s.connection.replaceLogin(used); err == nil {
			signature, _, err = s.connection.signOnce(s.key, digest)
		}
		return err
	})
	if err != nil {
		s.connection.queue.setFailure(err)
		return nil, err
	}
	return signature, nil
}
