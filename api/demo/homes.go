package demo

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"strongroom.internal/api/demo/app"
	"strongroom.internal/cluster/durable"
)

const maxHomes = 200

var errTooMany = errors.New("there are too many people in this demo; empty its directory")

// homes are all homes, in memory and each in a file.
type homes struct {
	dir    string
	rounds int // of new passwords

	mu        sync.Mutex // guards what follows, and the files
	byID      map[string]*home
	byAccount map[string]*home
}

type homeRecord struct {
	Person person     `json:"person"`
	Number string     `json:"number"`
	Phone  app.Record `json:"phone"`
	Mac    app.Record `json:"mac"`
	MacAt  string     `json:"mac_at"`
	Mails  []mail     `json:"mails,omitempty"`
}

// homeID is what a home is found by: not the cookie itself, which opens it.
func homeID(cookie string) string {
	sum := sha256.Sum256([]byte("strongroom-demo/home/v1\x00" + cookie))
	return hex.EncodeToString(sum[:16])
}

func openHomes(dir string, rounds int, log *slog.Logger) (*homes, error) {
	all := &homes{dir: dir, rounds: rounds, byID: make(map[string]*home), byAccount: make(map[string]*home)}
	files, err := filepath.Glob(filepath.Join(dir, "home-*.json"))
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		h, err := readHome(file)
		if err != nil {
			log.Warn("a home can't be read and is left alone", "file", filepath.Base(file), "error", err)
			continue
		}
		all.byID[h.id], all.byAccount[h.person.Account] = h, h
	}
	return all, nil
}

func readHome(file string) (*home, error) {
	raw, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var r homeRecord
	if err := json.Unmarshal(raw, &r); err != nil {
		return nil, errors.New("the saved file is damaged: it is not the JSON that was expected") // the cause may quote it
	}
	h := &home{
		id:     strings.TrimSuffix(strings.TrimPrefix(filepath.Base(file), "home-"), ".json"),
		person: r.Person, number: r.Number, state: state{macAt: r.MacAt, mails: r.Mails},
	}
	if h.phone, err = app.Restore(r.Phone); err != nil {
		return nil, err
	}
	if h.mac, err = app.Restore(r.Mac); err != nil {
		return nil, err
	}
	return h, nil
}

func (a *homes) findByCookie(cookie string) *home {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.byID[homeID(cookie)]
}

func (a *homes) findByAccount(account string) *home {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.byAccount[account]
}

// add puts a home in, in the place of one that the visitor had. Its notices can be found from then on.
func (a *homes) add(h *home) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	former := a.byID[h.id]
	if former == nil && len(a.byID) >= maxHomes {
		return errTooMany
	}
	if former != nil {
		delete(a.byAccount, former.person.Account)
	}
	a.byID[h.id], a.byAccount[h.person.Account] = h, h
	return nil
}

// save writes a home to its file, whole or not at all.
func (a *homes) save(h *home) error {
	a.mu.Lock() // before it is looked at, so that what is written last is the newest
	defer a.mu.Unlock()
	now := h.snapshot()
	r := homeRecord{Person: h.currentPerson(), Number: h.number, MacAt: now.macAt, Mails: now.mails}
	var err error
	if r.Phone, err = now.phone.Record(); err != nil {
		return err
	}
	if r.Mac, err = now.mac.Record(); err != nil {
		return err
	}
	raw, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("encoding a demo user's saved data: %w", err)
	}
	if a.byID[h.id] != h {
		return nil // another took its place
	}
	path := filepath.Join(a.dir, "home-"+h.id+".json")
	if err := durable.WriteFile(path, raw, 0o600); err != nil {
		return fmt.Errorf("saving a demo user's data: %w", err)
	}
	return nil
}

// randomPhoneNumber returns a number that is reserved for fiction: 555-0100 to 555-0199 of some area.
func randomPhoneNumber() string {
	areas := [...]string{"202", "212", "303", "312", "415", "503", "617", "702", "808", "907"}
	return fmt.Sprintf("+1%s55501%02d", areas[mathrand.IntN(len(areas))], mathrand.IntN(100))
}

func randomSerialNumber() string { return "C02" + rand.Text()[:9] }
