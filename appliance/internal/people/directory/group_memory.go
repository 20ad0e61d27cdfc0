package directory

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"sync"
	"time"

	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/durable"
)

// groupMemory records what a connector last saw of the groups that its settings and rules name. That lets it follow a
// renamed group, and tell whether a deleted one was empty.
//
// It is a file of each connector, and not state of the cluster. Otherwise, the key of any one machine could declare a
// group empty for all the others.
type groupMemory struct {
	path        string // empty: nothing is remembered
	isRecording bool

	mu      sync.Mutex
	unsaved sightings // replaces the file while that can't be written
	saveErr error
	loadErr error // stays after the file is replaced, because the earlier sightings are lost

	prunedAt time.Time // see deleteOldMembers
}

// sightings has the last sighting of each group, by the NormalGroup with which a setting names it.
type sightings map[string]sighting

type sighting struct {
	ID      string `json:"id"`
	DN      string `json:"dn"`
	IsEmpty bool   `json:"empty,omitzero"`
}

// GroupsFile is the file in which a connector remembers groups. It is beside the connector's key, and isn't secret.
const GroupsFile = "groups.json"

const (
	maxRememberedGroups = 2000
	maxGroupsFileSize   = 4 << 20
)

// RecallGroupsFrom names the folder of GroupsFile. Call it before the first question.
func (d *Directory) RecallGroupsFrom(folder string) {
	d.memory.path = filepath.Join(folder, GroupsFile)
}

// RecordGroups keeps the file of RecallGroupsFrom up to date. Commands that only check or explain don't call it.
func (d *Directory) RecordGroups() { d.memory.isRecording = d.memory.path != "" }

// RecallGroup returns the id and the name that a NormalGroup had when it was last found, or the zero Group.
func (d *Directory) RecallGroup(name string) Group {
	last := d.memory.lastSighting(name)
	return Group{ID: last.ID, DN: last.DN}
}

// StandingOf is Person.StandingIn, and also follows a group that was renamed or moved. It asks no server.
func (d *Directory) StandingOf(p Person, group string) Standing {
	if membership := p.findMembership(group); membership.Standing != NotMember {
		d.recordNames(map[string]Group{group: membership.Group})
		return membership.Standing
	}
	return p.StandingIn(d.memory.lastSighting(group).ID)
}

func (m *groupMemory) lastSighting(name string) sighting {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.load()[name]
}

// load reads the file each time, because PAM's processes share it. A damaged file counts as an empty one, and
// checkLoaded reports it.
func (m *groupMemory) load() sightings {
	if m.unsaved != nil || m.path == "" {
		return m.unsaved
	}

	var saved sightings
	content, err := textfile.ReadBytes(m.path, maxGroupsFileSize)
	if err == nil {
		err = json.Unmarshal(content, &saved)
	}
	if err == nil {
		return saved
	}

	if !errors.Is(err, fs.ErrNotExist) {
		m.loadErr = err
	}
	return nil
}

// checkLoaded returns an error if this process has ever found the file damaged or unreadable.
func (m *groupMemory) checkLoaded() error {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.load(); m.loadErr == nil {
		return nil
	}
	return fmt.Errorf("%s could not be read, so groups that were renamed or deleted earlier count as missing: %w. "+
		"The connector starts a new record. Update any setting or rule whose group is reported as missing. %s",
		m.path, m.loadErr, seeMissingGroup)
}

// addSightings stores them, and writes the file if they change it. A failure stops no sign-in: see checkSaved.
func (m *groupMemory) addSightings(seen sightings) {
	if !m.isRecording || len(seen) == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()

	known, next := m.load(), maps.Clone(seen)
	for name, last := range known {
		if _, isSeen := seen[name]; !isSeen && len(next) < maxRememberedGroups {
			next[name] = last
		}
	}
	if !maps.Equal(next, known) {
		m.save(next)
	}
}

func (m *groupMemory) save(all sightings) {
	content, err := json.MarshalIndent(all, "", "  ")
	if err == nil {
		err = durable.WriteFile(m.path, content, 0o644)
	}

	if m.unsaved, m.saveErr = nil, err; err != nil {
		m.unsaved = all
		_ = durable.Remove(m.path) // on a full disk, the old file might call a group empty that has members now
	}
}

// checkSaved repeats a write that has failed, and returns an error if it fails again.
func (m *groupMemory) checkSaved() error {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.unsaved != nil {
		m.save(m.unsaved)
	}
	if m.saveErr != nil {
		return fmt.Errorf("a restart will forget renamed and deleted groups: %w. Make the folder writable, "+
			"or name groups by id and use groups_may_be_empty. %s", m.saveErr, seeMissingGroup)
	}
	return nil
}
