package machine

import (
	"bytes"
	"errors"
	"fmt"
)

// The outbox's records are in the order of their numbers. To erase an account, its own have to be found among thousands,
// and every tenant waits meanwhile. So each record of a notice has a record of the index beside it, which begins with the
// account. Its value is empty.
//
// An earlier release had no index. The leader proposes an IndexNotices for each outbox without one; until that is
// applied, all nodes search through the whole outbox.

// noticeRecord is the key of a notice's record, and the account that the notice is about; empty when there is no record.
type noticeRecord struct {
	key     []byte
	account string
}

func (s State) readNoticeRecord(key []byte) (noticeRecord, error) {
	notice, _, err := readRecord[Numbered](s, string(key))
	return noticeRecord{key, notice.Notice.Account}, err
}

// noticeRecordsUnder lists the key and the account of each notice that is stored under a key prefix.
func (s State) noticeRecordsUnder(prefix string) (list []noticeRecord, err error) {
	err = scanRecords(s, prefix, func(rest string, notice Numbered) {
		list = append(list, noticeRecord{[]byte(prefix + rest), notice.Notice.Account})
	})
	return list, err
}

// noticeIndexPrefixOf returns an account's key prefix in the index of notices by account. The name's length comes
// first, so that no name is the beginning of another.
func noticeIndexPrefixOf(tenant, name string) string {
	return fmt.Sprintf("%s%s\x00%02x%s", noticeIndexPrefix, tenant, len(name), name)
}

func noticeIndexKey(tenant string, record noticeRecord) []byte {
	return append([]byte(noticeIndexPrefixOf(tenant, record.account)), record.key...)
}

// setNotice writes a notice's record, and its record in the index.
func (o *Outbox) setNotice(tx Tx, tenant string, record noticeRecord, value []byte) {
	tx.Set(record.key, value)
	if o.Indexed {
		tx.Set(noticeIndexKey(tenant, record), []byte{})
	}
}

// deleteNotice deletes a notice's record, and its record in the index.
func (o *Outbox) deleteNotice(tx Tx, tenant string, record noticeRecord) {
	tx.Delete(record.key)
	if o.Indexed && record.account != "" {
		tx.Delete(noticeIndexKey(tenant, record))
	}
}

// noticeRecordsOf lists the records of an account's notices.
func (o *Outbox) noticeRecordsOf(tx Tx, tenant, name string) (list []noticeRecord, err error) {
	if o.Indexed {
		prefix := []byte(noticeIndexPrefixOf(tenant, name))
		err = tx.Scan(prefix, nil, func(k, _ []byte) bool {
			list = append(list, noticeRecord{bytes.Clone(k[len(prefix):]), name})
			return true
		})
		return list, err
	}

	for _, prefix := range noticePrefixesOf(tenant) {
		var bad error
		err := tx.Scan([]byte(prefix), nil, func(k, raw []byte) bool {
			if !bytes.Contains(raw, []byte(name)) {
				return true
			}
			var notice Numbered
			if bad = Decode(raw, &notice); bad == nil && notice.Notice.Account == name {
				list = append(list, noticeRecord{bytes.Clone(k), name})
			}
			return bad == nil
		})
		if err != nil || bad != nil {
			return nil, fmt.Errorf("searching %q: %w", prefix, errors.Join(err, bad))
		}
	}
	return list, nil
}

// noticePrefixesOf are the prefixes of all records of a tenant's notices.
func noticePrefixesOf(tenant string) []string {
	all := []string{noticePrefixOf(tenant)}
	for _, destination := range Destinations {
		all = append(all, pendingPrefixOf(tenant, destination))
	}
	return all
}

// IndexNotices builds the index by account for a tenant's outbox. Later commands keep it up to date.
type IndexNotices struct {
	Tenant string `cbor:"1,keyasint"`
}

func (q *IndexNotices) apply(tx Tx) (Applied, error) {
	outbox, err := State{tx}.Outbox(q.Tenant)
	if err != nil || outbox.Next == 0 || outbox.Indexed {
		return Applied{}, err // there is none, or another leader has said so before
	}
	var all []noticeRecord
	for _, prefix := range noticePrefixesOf(q.Tenant) {
		list, err := State{tx}.noticeRecordsUnder(prefix)
		if err != nil {
			return Applied{}, err
		}
		all = append(all, list...)
	}
	for _, record := range all {
		tx.Set(noticeIndexKey(q.Tenant, record), []byte{})
	}
	outbox.Indexed = true
	tx.Set([]byte(headPrefix+q.Tenant), Encode(outbox))
	return Applied{}, nil
}
