package keeper

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/base/platform"
	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/durable"
	"strongroom.internal/cluster/machine"
)

// ReadKey reads a keeper's private key: Ed25519, as PKCS #8 in PEM.
func ReadKey(path string) (ed25519.PrivateKey, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("reading the keeper's key: %w", textfile.HideSecretAsPath(err))
	}
	text, err := textfile.Read(path, textfile.Small)
	if err != nil {
		return nil, fmt.Errorf("reading the keeper's key: %w", err)
	}

	if block, _ := pem.Decode(text); block != nil {
		parsed, _ := x509.ParsePKCS8PrivateKey(block.Bytes) // nil if it is none
		if key, isEd25519 := parsed.(ed25519.PrivateKey); isEd25519 {
			return key, platform.CheckPrivate(path, info)
		}
	}
	return nil, fmt.Errorf("%s is not a keeper's key: `strongroom audit keeper-key NEW-FILE` makes one", path)
}

// ReadOrCreateKey is ReadKey, but creates the key if there is no such file.
func ReadOrCreateKey(path string) (ed25519.PrivateKey, error) {
	_, key, errKey := ed25519.GenerateKey(nil)
	encoded, errEncode := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(errKey, errEncode); err != nil {
		return nil, err
	}

	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return ReadKey(path)
	}
	if err != nil {
		return nil, fmt.Errorf("creating the keeper's key: %w", err)
	}

	err = errors.Join(pem.Encode(file, &pem.Block{Type: "PRIVATE KEY", Bytes: encoded}), giveToFolderOwner(file))
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		return nil, errors.Join(fmt.Errorf("creating the keeper's key: %w", err), os.Remove(path))
	}
	return key, durable.SyncDir(filepath.Dir(path))
}

// giveToFolderOwner lets a service read a file that root has made in the service's folder.
func giveToFolderOwner(file *os.File) error {
	folder, err := os.Stat(filepath.Dir(file.Name()))
	if err != nil || os.Geteuid() != 0 {
		return err
	}
	return file.Chown(int(platform.OwnerOf(folder).UID), -1)
}

// Sign tells the cluster that this run has verified the copies. It returns the names of the trees that it has signed for.
func (k *Keeper) Sign(ctx context.Context, copies []machine.LogCopy) (signed []string, _ error) {
	log, err := k.Cluster.GetLog(ctx)
	if err != nil {
		return nil, err
	}

	for _, c := range copies {
		i := slices.IndexFunc(log.Trees, func(t wire.LogTree) bool { return t.Name == c.Tree })
		if i < 0 || !needsCopy(log.Trees[i]) || c.Size <= log.Trees[i].Minimum {
			continue
		}

		c.Verified = account.Time(k.Began.UnixMilli())
		err := k.Cluster.RecordLogCopy(ctx, wire.LogCopy{
			Key: k.Key.Public().(ed25519.PublicKey), Tree: c.Tree, From: c.From, Size: c.Size, Root: c.Root[:],
			VerifiedMS: int64(c.Verified), Signature: ed25519.Sign(k.Key, c.Text(log.Trees[i].Origin)),
		})
		if err != nil {
			return signed, fmt.Errorf("the copy of the log's tree %s is verified, "+
				"but the cluster hasn't recorded that: %w", c.Tree, err)
		}
		signed = append(signed, c.Tree)
	}

	if len(signed) == 0 {
		return nil, errors.New("nothing was signed, because this machine's copy of the log has none of the entries " +
			"that are on the nodes")
	}
	return signed, nil
}
