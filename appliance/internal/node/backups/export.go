package backups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"os"
	"path/filepath"

	"strongroom.internal/api/client"
	"strongroom.internal/cluster/backup"
	"strongroom.internal/cluster/node"
)

// An export takes a chain from the backup place to an operator's machine, which needs no access to that place. It is a
// MIME multipart stream: an Origin in JSON, and then each file.
const exportBoundary = "strongroom-scheduled-backup-v1-4f1c9a7e52d83b60"

// Limits of an export.
const (
	maxOriginBytes   = 4096
	maxExportedFiles = 1000
)

// Origin says where a chain is stored.
type Origin struct {
	Bucket   string `json:"bucket"`     // empty for a folder
	IsOnNode bool   `json:"is_on_node"` // only an export sets it
}

// Export implements node.ScheduledBackups.
func (s *Schedule) Export(ctx context.Context, to io.Writer, beforeWriting func(backup.About)) error {
	if err := s.Node.Usable(); err != nil {
		return err
	}
	chain, err := s.backUpAndFindChain(ctx)
	if err != nil {
		return &node.InvalidError{Field: "scheduled", Reason: "needs a backup place that works: " + err.Error()}
	}
	beforeWriting(chain.Newest())

	parts := multipart.NewWriter(to)
	if err := parts.SetBoundary(exportBoundary); err != nil {
		return err
	}
	head, err := parts.CreateFormField("origin")
	if err != nil {
		return err
	}
	origin := Origin{Bucket: chain.Origin.Bucket, IsOnNode: chain.IsOnThisMachine(ctx)}
	if err := json.NewEncoder(head).Encode(origin); err != nil {
		return err
	}

	for i := range chain.Paths {
		if err := exportFile(ctx, parts, chain, i); err != nil {
			return err
		}
	}
	return parts.Close()
}

// backUpAndFindChain has Run make a backup, and then finds it as a restore would.
func (s *Schedule) backUpAndFindChain(ctx context.Context) (*Chain, error) {
	done := make(chan error, 1)
	select {
	case s.requests <- done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	select {
	case err := <-done:
		if err != nil {
			return nil, err
		}
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	info, err := s.Node.Cluster()
	if err != nil {
		return nil, err
	}
	chain, err := FindOfCluster(ctx, &s.Backup, []string{s.To}, info.ID)
	if err != nil {
		return nil, err
	}
	return chain, chain.PassedOver
}

func exportFile(ctx context.Context, parts *multipart.Writer, chain *Chain, index int) error {
	file, err := chain.Open(ctx, index)
	if err != nil {
		return err
	}
	defer file.Close()

	part, err := parts.CreateFormFile("backup", filepath.Base(chain.Paths[index]))
	if err != nil {
		return err
	}
	_, err = io.Copy(part, file)
	return err
}

// Fetch saves a node's export in an empty folder, and returns where the node has read it. The files stay encrypted.
func Fetch(ctx context.Context, cluster *client.Client, dir string) (Origin, error) {
	content, stop := startStream(func(w io.Writer) error { return cluster.ScheduledBackup(ctx, w) })
	defer stop()

	// The reader of the parts would hide why the download has failed.
	source := &failureRecorder{Reader: content}
	origin, err := saveExport(multipart.NewReader(source, exportBoundary), dir)
	if err == nil {
		_, err = io.Copy(io.Discard, source) // the digest is checked at the end
	}
	if source.failure != nil {
		return origin, source.failure
	}
	return origin, err
}

func saveExport(parts *multipart.Reader, dir string) (origin Origin, err error) {
	head, err := parts.NextPart()
	if err != nil {
		return origin, err
	}
	if err := json.NewDecoder(io.LimitReader(head, maxOriginBytes)).Decode(&origin); err != nil {
		return origin, err
	}

	for range maxExportedFiles + 1 {
		part, err := parts.NextPart()
		if errors.Is(err, io.EOF) {
			return origin, nil
		}
		if err != nil {
			return origin, err
		}
		if err := savePart(part, dir); err != nil {
			return origin, err
		}
	}
	return origin, fmt.Errorf("the node sends more than %d files", maxExportedFiles)
}

func savePart(part *multipart.Part, dir string) error {
	name := part.FileName() // without folders
	if !isScheduledName(name) {
		return fmt.Errorf("the node sends %.100q, which is not the name of a scheduled backup", name)
	}
	file, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, part)
	return errors.Join(err, file.Close())
}
