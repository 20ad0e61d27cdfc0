package directory

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"

	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/durable"
)

// memberRecord says who was in a restricting group, at any depth. If that group disappears, the connector restricts those
// users, and not everybody. It is made only where each member's own entry names their groups. So somebody who joins a group
// that is merely hidden shows an unreadable group.
type memberRecord struct {
	Members []string `json:"members"`      // ids
	SID     []byte   `json:"sid,omitzero"` // the group's, in Active Directory
	Version string   `json:"version"`      // changes with the group, and with those in it; empty while it is missing
	// CheckedAt is when this connector last listed the members, or confirmed that the group is still missing.
	CheckedAt time.Time `json:"checked_at"`
	// Checksum shows damage that leaves the file readable. A lost or changed id would let that member in.
	Checksum string `json:"checksum"`
}

func (r *memberRecord) computeChecksum() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %s", r.SID, strings.Join(r.Members, " ")))
	return hex.EncodeToString(sum[:])
}

const (
	maxRecordedMembers = 5000
	// memberRecordRenewal is when an unchanged group is listed again. A new primary member doesn't change a group's version.
	memberRecordRenewal = time.Hour
	// maxMemberRecordAge is how long a record may go unchecked. In that time, the group may have had other members.
	maxMemberRecordAge = 24 * time.Hour
)

func (m *groupMemory) pathOfMembers(id string) string {
	return filepath.Join(filepath.Dir(m.path), "group-"+id+".json")
}

// loadMembers returns nil if a group has no record, or a damaged one.
func (m *groupMemory) loadMembers(id string) *memberRecord {
	if m.path == "" {
		return nil
	}

	var record memberRecord
	content, err := textfile.ReadBytes(m.pathOfMembers(id), maxGroupsFileSize)
	if err != nil || json.Unmarshal(content, &record) != nil || record.Checksum != record.computeChecksum() {
		return nil
	}
	return &record
}

// saveMembers deletes the record if it is nil, or can't be written. Without one, a missing group restricts everybody.
func (m *groupMemory) saveMembers(id string, record *memberRecord) {
	if !m.isRecording {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()

	if record != nil {
		record.Checksum = record.computeChecksum()
	}
	content, err := json.Marshal(record)
	if record == nil || err != nil || durable.WriteFile(m.pathOfMembers(id), content, 0o600) != nil {
		_ = durable.Remove(m.pathOfMembers(id))
	}
}

// deleteOldMembers deletes the records that are too old to be used, such as those of groups that no rule names any more.
func (m *groupMemory) deleteOldMembers(now time.Time) {
	if !m.isRecording {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Sub(m.prunedAt).Abs() < memberRecordRenewal {
		return
	}
	m.prunedAt = now

	files, _ := os.ReadDir(filepath.Dir(m.path)) // the next check tries again
	for _, file := range files {
		id := strings.TrimSuffix(strings.TrimPrefix(file.Name(), "group-"), ".json")
		if !IsGroupID(id) {
			continue
		}
		if record := m.loadMembers(id); record != nil && now.Sub(record.CheckedAt) > maxMemberRecordAge {
			_ = durable.Remove(m.pathOfMembers(id))
		}
	}
}

// recallMembersOfMissing returns the record of a group that is missing now, or nil if none is recent enough.
func (m *groupMemory) recallMembersOfMissing(id string, now time.Time) *memberRecord {
	record := m.loadMembers(id)
	if record == nil || now.Sub(record.CheckedAt).Abs() > maxMemberRecordAge {
		return nil
	}

	if record.Version != "" || now.Sub(record.CheckedAt) > memberRecordRenewal {
		record.Version, record.CheckedAt = "", now
		m.saveMembers(id, record)
	}
	return record
}

// recordMembers renews the record of one of the trees' groups, if that is due.
func (t *groupTrees) recordMembers(id string, now time.Time) {
	memory, nodes := &t.directory.memory, t.listGroupsIn(id)
	if !memory.isRecording || !IsGroupID(id) || len(nodes) == 0 {
		return
	}

	next := &memberRecord{SID: []byte(nodes[0].sid), CheckedAt: now}
	for _, node := range nodes {
		next.Version += node.ID + " " + node.version + " "
	}
	last := memory.loadMembers(id)
	isCurrent := last != nil && last.Version == next.Version
	if isCurrent && now.Sub(last.CheckedAt).Abs() < memberRecordRenewal {
		return
	}

	members, areAll, err := t.listAllMembers(nodes)
	switch {
	case err != nil && isCurrent: // the next check tries again
	case err == nil && areAll:
		next.Members = members
		memory.saveMembers(id, next)
	case last != nil:
		memory.saveMembers(id, nil)
	}
}

// listAllMembers returns the ids of the people in some groups. areAll is false if any may be missing, or if an entry doesn't
// show its membership.
func (t *groupTrees) listAllMembers(nodes []groupNode) (ids []string, areAll bool, _ error) {
	c := t.directory.config
	isTreeGroup := map[string]bool{}
	for _, node := range nodes {
		if !t.showsAllMembers(node) {
			return nil, false, nil
		}
		isTreeGroup[normalDNOrEmpty(node.DN)] = true
	}
	if isShown, err := t.showsOwnGroups(); !isShown {
		return nil, false, err
	}
	terms, err := t.listTermsForMembers(nodes)
	if err != nil || len(terms) > maxRecordedMembers {
		return nil, false, err
	}

	areAll = true
	visit := func(entry *ldap.Entry) {
		if isTreeGroup[normalDNOrEmpty(entry.DN)] {
			return
		}
		isOtherGroup := slices.ContainsFunc(entry.GetEqualFoldAttributeValues("objectClass"), isGroupClass)
		showsMembership := c.hasWindowsGroups() || slices.ContainsFunc(entry.GetEqualFoldAttributeValues(groupAttribute),
			func(dn string) bool { return isTreeGroup[normalDNOrEmpty(dn)] })
		if isOtherGroup || !showsMembership || idOfEntry(entry) == "" || len(ids) == maxRecordedMembers {
			areAll = false
			return
		}
		ids = append(ids, idOfEntry(entry))
	}

	for some := range slices.Chunk(terms, termsPerFilter) {
		search := subtreeSearch{
			base: c.baseOfMembers(), filter: anyOf(some...),
			attributes: []string{guidAttribute, uuidAttribute, groupAttribute, "objectClass"},
		}
		if err := search.visitEntries(t.conn, visit); err != nil {
			return nil, false, fmt.Errorf("listing a group's members: %w", err)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), areAll, nil
}

// showsAllMembers reports whether a search can find everybody who is directly in a group, and the trees have its inner groups.
func (t *groupTrees) showsAllMembers(node groupNode) bool {
	c := t.directory.config
	for name := range node.list.innerGroups {
		if _, isRead := t.nodes[name]; !isRead {
			return false
		}
	}

	hasIndirectMembers := len(node.list.indirect.names)+len(node.list.indirect.urls) > 0
	isSearchable := c.keepsMemberOf(node.Group) || !c.hasWindowsGroups() && node.showsList()
	return isSearchable && !hasIndirectMembers && !t.isCutShort && !c.hidesSID(node.Group)
}

// showsOwnGroups reports whether users' own entries list their groups.
func (t *groupTrees) showsOwnGroups() (bool, error) {
	if t.directory.config.hasWindowsGroups() {
		return t.showsMemberships()
	}
	return t.directory.showsMemberOf(t.conn)
}

// listTermsForMembers returns terms that match each direct member of some groups. OpenLDAP may lack memberOf for one, so it is
// also asked for each name on the lists.
func (t *groupTrees) listTermsForMembers(nodes []groupNode) (terms []string, _ error) {
	c := t.directory.config
	for _, node := range nodes {
		terms = append(terms, equalityFilter(groupAttribute, node.DN))
		terms = append(terms, c.termsForPrimaryMembers(node.Group)...)
		if c.hasWindowsGroups() {
			continue
		}

		entry, err := readGroup(t.conn, node.DN, "member", "uniqueMember", "memberUid")
		if err != nil {
			return nil, err
		}
		values := entry.GetEqualFoldAttributeValues
		for _, dn := range slices.Concat(values("member"), values("uniqueMember")) {
			if dn != "" {
				terms = append(terms, equalityFilter("entryDN", dn))
			}
		}
		for _, uid := range values("memberUid") {
			terms = append(terms, equalityFilter("uid", uid))
		}
	}
	return terms, nil
}
