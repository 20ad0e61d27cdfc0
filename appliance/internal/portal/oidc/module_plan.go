package oidc

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/hsm"
)

// KeyPlan says what PlanModuleKey does if a key signs already, in the module or in the file.
type KeyPlan struct {
	Delay        time.Duration // until the new key signs
	KeepExisting bool          // a module that has a key gets no other
}

// PlanModuleKey makes a key for each algorithm in the module, and writes their public halves into the folder. The portal's first ones
// sign at once. If the module has a key that doesn't sign yet, it changes nothing.
func (s KeySource) PlanModuleKey(plan KeyPlan, now time.Time) (_ Planned, isNew bool, _ error) {
	lock, err := lockKeyFolder(s.Folder)
	if err != nil {
		return Planned{}, false, fmt.Errorf("oidc.public_keys_dir: %w", err)
	}
	defer lock.Close()
	folder, login, err := s.readFolderAndLogIn()
	if err != nil {
		return Planned{}, false, err
	}
	defer login.close()

	file, from := login.findOwnFile(folder), now.UTC().Truncate(time.Second)
	switch hasKeys := len(file.keys) > 0; {
	case hasKeys && (plan.KeepExisting || file.keys.newest().signsFrom.After(now)):
		return file.describeNewestKey(), false, nil
	case hasKeys:
		from = from.Add(max(plan.Delay, time.Second)) // later than the key before
	case len(folder) == maxKeyFiles:
		return Planned{}, false, fmt.Errorf("oidc.public_keys_dir: %s has reached its limit of %d files; "+
			"remove those of portals that are gone", s.Folder, maxKeyFiles)
	default:
		file.path = filepath.Join(s.Folder, chooseKeyFileName())
		if s.File != "" {
			from = from.Add(plan.Delay)
		}
	}
	if err := file.prepareModule(now); err != nil {
		return Planned{}, false, explainModuleError(err)
	}
	if err := file.addKeys(from, now); err != nil {
		return Planned{}, false, err
	}
	return file.describeNewestKey(), true, nil
}

// FindModuleKeyFile returns the file in the folder whose keys the module has, or nothing.
func (s KeySource) FindModuleKeyFile() (string, error) {
	folder, login, err := s.readFolderAndLogIn()
	if err != nil {
		return "", err
	}
	defer login.close()
	return login.findOwnFile(folder).path, nil
}

// readFolderAndLogIn reads the public keys, and logs in to the module. The folder may be empty or missing.
func (s KeySource) readFolderAndLogIn() (keyFolder, *moduleLogin, error) {
	folder, err := readKeyFolder(s.Folder, nil)
	if err != nil && !errors.Is(err, errEmptyKeyFolder) {
		return nil, nil, fmt.Errorf("oidc.public_keys_dir: %w", err)
	}
	login := logInToModule(s.OpenModule)
	return folder, login, explainModuleError(login.err)
}

// lockKeyFolder makes the folder if it is missing. Closing the result unlocks it.
func lockKeyFolder(dir string) (*os.File, error) {
	err := os.Mkdir(dir, 0o755)
	if err == nil {
		err = os.Chmod(dir, 0o755) // whatever the umask is: the service reads it
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	lock, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	// Other errors come from network file systems that can't lock a folder.
	if errors.Is(platform.TryLock(lock), platform.ErrLocked) {
		return nil, errors.Join(fmt.Errorf("another command is making a key in %s; wait until it has ended", dir), lock.Close())
	}
	return lock, nil
}

// chooseKeyFileName returns a name for this module's public key file.
// It has a random part, because machines can share a host name, or get a new module.
func chooseKeyFileName() string {
	host, err := os.Hostname()
	if err != nil {
		host = "portal"
	}
	return strings.ToLower(host+"-"+rand.Text()[:6]) + ".pem"
}

// ownKeyFile is the file of this machine's module.
type ownKeyFile struct {
	login *moduleLogin
	path  string
	keys  keySchedule // empty: there is no such file yet
}

// findOwnFile returns the file whose keys are in this module.
// If there are several copies, it picks the one with the newest key.
func (l *moduleLogin) findOwnFile(folder keyFolder) *ownKeyFile {
	own := &ownKeyFile{login: l}
	for path, keys := range folder {
		isOwn := slices.ContainsFunc(keys, func(key tokenKey) bool { return l.signers[key.KeyID] != nil })
		if isOwn && (own.keys == nil || keys.newest().signsFrom.After(own.keys.newest().signsFrom)) {
			own.path, own.keys = path, keys
		}
	}
	return own
}

func (f *ownKeyFile) describeNewestKey() Planned {
	newest := f.keys.filterByAlgorithm(jose.RS256).newest()
	return Planned{File: f.path, ID: newest.KeyID, SignsFrom: newest.signsFrom}
}

// prepareModule destroys the keys that will never sign again, because a TPM has room for only a few. It first tries the PIN on the
// newest one: a TPM would take any PIN for a new key.
func (f *ownKeyFile) prepareModule(now time.Time) error {
	if err := f.login.module.CheckFitness(); err != nil {
		return err
	}
	inModule := slices.DeleteFunc(slices.Clone(f.keys), func(key tokenKey) bool { return f.login.signers[key.KeyID] == nil })
	if len(inModule) == 0 {
		return nil
	}
	if _, err := f.login.sign(inModule.newest(), trialDigest[:]); err != nil {
		return err
	}
	for _, key := range inModule {
		if inModule.isReplaced(key, now) {
			if err := f.login.module.DestroyKey(f.login.signers[key.KeyID]); err != nil {
				return err
			}
		}
	}
	return nil
}

// addKeys generates an RSA and an ECDSA key in the module, and writes their public keys to the file.
// If it fails, it destroys the new keys.
func (f *ownKeyFile) addKeys(from, now time.Time) (err error) {
	f.keys = f.keys.dropRetired(now)
	var made []crypto.Signer
	defer func() {
		if err != nil {
			for _, signer := range made {
				err = errors.Join(err, explainModuleError(f.login.module.DestroyKey(signer)))
			}
		}
	}()
	for _, algorithm := range []x509.PublicKeyAlgorithm{x509.RSA, x509.ECDSA} {
		signer, err := f.login.module.CreateKey(algorithm)
		if err != nil {
			return explainModuleError(err)
		}
		made = append(made, signer)
		key, err := certifyModuleKey(signer, from, now)
		if err != nil {
			return explainModuleError(err)
		}
		f.keys = append(f.keys, key)
	}
	text := f.keys.encodePEM()
	if len(text) > maxKeyFileBytes {
		return fmt.Errorf("%s is limited to %d KiB, and is full of keys from the last seven days; "+
			"wait until those have retired", f.path, maxKeyFileBytes>>10)
	}
	return durable.WriteFile(f.path, text, 0o644)
}

func certifyModuleKey(signer crypto.Signer, from, now time.Time) (tokenKey, error) {
	if public, isRSA := signer.Public().(*rsa.PublicKey); isRSA && hasROCAFingerprint(public.N) {
		return tokenKey{}, errors.New("the module makes RSA keys that can be factored (ROCA, CVE-2017-15361): update its firmware")
	}
	certificate, err := createCertificate(signer, now)
	if err != nil {
		return tokenKey{}, err
	}
	key, ok := parsePublicKey(&pem.Block{Type: "CERTIFICATE", Headers: map[string]string{fromHeader: from.Format(time.RFC3339)}, Bytes: certificate})
	if !ok {
		return tokenKey{}, fmt.Errorf("the module has made a key that is neither RSA-%d nor P-256", hsm.SigningRSABits)
	}
	return key, nil
}

// hasROCAFingerprint recognises the keys of Infineon's old firmware: the modulus is a power of 65537 modulo each small prime.
func hasROCAFingerprint(modulus *big.Int) bool {
	const generator, largestPrime = 65537, 167
	for prime := int64(3); prime <= largestPrime; prime += 2 {
		if !big.NewInt(prime).ProbablyPrime(0) {
			continue
		}
		residue, power := new(big.Int).Mod(modulus, big.NewInt(prime)).Int64(), generator%prime
		for power != residue && power != 1 {
			power = power * generator % prime
		}
		if power != residue {
			return false
		}
	}
	return true
}
