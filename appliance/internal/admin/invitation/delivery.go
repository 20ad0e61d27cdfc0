// Package invitation invites people to add a credential, also after a reset of their account, and delivers the invitations.
//
// A command can be run again after an interruption: the file of links remembers who was invited, and who has got their mail.
package invitation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/admin/bulk"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/people/access"
	"strongroom.internal/appliance/internal/people/directory"
	"strongroom.internal/appliance/internal/people/letters"
	"strongroom.internal/appliance/internal/people/mail"
)

// Delivery hands out the invitations of a batch: on stdout, in a file, or by mail. Its options are the flags of
// `strongroom account invite`, which its messages name.
type Delivery struct {
	*bulk.Batch
	PortalURL    string
	PortalConfig string // file with the portal's URL, directory and mail server
	OutFile      string // see linkFile
	Send         bool   // mail each person their link
	Exposed      bool   // the letters are those of InviteToReplace
	// RowsAreAccounts says that --by-login has replaced the logins, so that they must not be looked up again.
	RowsAreAccounts bool

	portal       connect.Inviter
	gate         *access.Gate // from deliverLetters on
	file         *linkFile    // nil without OutFile
	isAdditional bool         // officers invite, and end no credential
}

// Run checks the options, opens the file of links, and calls work. It closes the file afterwards.
func (d *Delivery) Run(ctx context.Context, work func(context.Context, *Delivery) error) (err error) {
	if err := d.open(); err != nil {
		return term.WithExit(term.ExitUsage, err)
	}
	if d.file != nil {
		defer func() { err = errors.Join(err, d.file.close()) }()
	}
	if err := d.CheckLines(ctx, d.isKnownName); err != nil {
		return err
	}
	if d.Send { // before any invitation is made
		defer d.portal.Mail.Close()
		if err := d.portal.Mail.Ready(ctx); err != nil && (d.DryRun || !errors.Is(err, mail.ErrBusy)) { // sending waits for a busy server
			return dropCauses(err)
		}
	}
	return work(ctx, d)
}

// printedToken is an invitation as commands print it without a portal.
type printedToken struct {
	Account    string      `json:"account"`
	Invitation wire.Secret `json:"invitation"`
	ExpiresAt  time.Time   `json:"expires_at,omitzero"` // zero for a reset
}

// printedLink is an invitation as commands print it with a portal, and a row of the file of --out.
type printedLink struct {
	Account   string      `json:"account"`
	Address   string      `json:"address,omitzero"`
	Link      wire.Secret `json:"link"`
	ExpiresAt time.Time   `json:"expires_at,omitzero"`
	MailedAt  time.Time   `json:"mailed_at,omitzero"`
}

// letter is an invitation with its recipient and the state of its delivery.
type letter struct {
	printedToken
	recipient
	mailedAt time.Time
	unsigned bool // its reset waits for officers, so the link doesn't work yet

	exposed   []string // the ids of the credentials to replace; then there is no token
	exposedIn *wire.Account
}

// hasTokenOf reports whether the letter's link belongs to an account's open invitation, which may be nil.
func (l letter) hasTokenOf(open *wire.Invitation) bool {
	return open != nil && open.Fingerprint == wire.FingerprintInvitation(l.Invitation)
}

// dropCauses keeps only an error's text. Otherwise, a TLS or network error would get the advice that is meant for nodes.
func dropCauses(err error) error { return errors.New(err.Error()) }

func (d *Delivery) open() (err error) {
	switch {
	case d.PortalURL != "" && d.PortalConfig != "":
		return errors.New("give --portal or --portal-config, not both: the configuration has the portal's URL too")
	case d.Send && (d.PortalConfig == "" || d.OutFile == ""):
		return errors.New("--send needs --portal-config with the table [smtp], and --out, which remembers who has got their mail")
	case d.PortalConfig != "":
		d.Warn(connect.Warnings(d.PortalConfig)...)
		d.portal, err = connect.ReadInviter(d.PortalConfig)
	case d.PortalURL != "":
		if d.portal.URL, err = d.PortalURL, letters.CheckURL(d.PortalURL); err != nil {
			err = fmt.Errorf("--portal %w", err)
		}
	case d.OutFile != "":
		return errors.New("--out saves invitation links, so it needs --portal or --portal-config for the portal's URL")
	}
	if err == nil && d.Send && d.portal.Mail == nil {
		err = fmt.Errorf("%s has no table [smtp]; `strongroom connect portal example` shows one", d.PortalConfig)
	}
	if err == nil && d.OutFile != "" {
		d.file, err = openLinkFile(d.OutFile, d.chooseLinkParser(), d.DryRun)
	}
	return err
}

// findRecipient returns the login and the mail address of a row. It refuses a row that --send couldn't mail, so that it gets no invitation.
func (d *Delivery) findRecipient(ctx context.Context, row bulk.Name, person directory.Person, account *wire.Account) (recipient, error) {
	to, err := d.describeOwner(ctx, person, account)
	if err != nil {
		return recipient{}, err
	}
	to.address = cmp.Or(row.Address, to.address)
	if to.address == "" && d.portal.Directory == nil && d.isOwnAddress(account.Account) {
		to.address = account.Account
	}
	switch {
	case !d.Send:
	case to.address == "" && d.portal.Directory != nil:
		err = errors.New("the directory has no such person, or no mail address for them")
	case to.address == "":
		err = errors.New("it has no address for mail: add the column email to --file, " +
			"or the table [ldap] to --portal-config")
	default:
		err = mail.CheckAddress(to.address)
	}
	if err != nil {
		return recipient{}, bulk.RowError(err.Error())
	}
	return to, nil
}

// isOwnAddress reports whether an account's name can serve as its address. It never replaces the address of an earlier run.
func (d *Delivery) isOwnAddress(account string) bool {
	_, domain, _ := strings.Cut(account, "@")
	saved, _ := d.savedLetter(account, "")
	return strings.Contains(domain, ".") && mail.CheckAddress(account) == nil &&
		(saved.address == "" || strings.EqualFold(strings.TrimPrefix(saved.address, "'"), account))
}

// savedLetter returns the account's letter from an earlier run. A new address replaces the former one, unless the link was
// mailed there; moved reports that case.
func (d *Delivery) savedLetter(account, address string) (l letter, moved bool) {
	if d.file == nil {
		return l, false
	}
	l = d.file.letterFor(account)
	if address == "" || strings.EqualFold(strings.TrimPrefix(l.address, "'"), strings.TrimPrefix(address, "'")) && !l.mailedAt.IsZero() {
		return l, false
	}
	if moved = !l.mailedAt.IsZero(); !moved {
		l.address = address
	}
	return l, moved
}

func (d *Delivery) linkOf(l letter) printedLink {
	link := letters.Link{Account: l.Account, Token: l.Invitation}.Invitation(d.portal.URL)
	if d.Exposed {
		link = formatReplacementLink(d.portal.URL, l.Account)
	}
	return printedLink{l.Account, l.address, wire.NewSecret(link), l.ExpiresAt, l.mailedAt}
}

// saveLetter writes a letter to the file at once. Otherwise, a crash would lose an invitation that works.
func (d *Delivery) saveLetter(l letter) error {
	if d.file == nil || d.DryRun {
		return nil
	}
	return d.file.appendRow(d.linkOf(l))
}

// deliverLetters hands out the letters that have an invitation.
func (d *Delivery) deliverLetters(ctx context.Context, all []letter) error {
	var list []letter
	var tokens []printedToken
	var links []printedLink
	var nowhere, mailed int
	for _, l := range all {
		if !l.Invitation.IsZero() {
			list, tokens, links = append(list, l), append(tokens, l.printedToken), append(links, d.linkOf(l))
			if l.address == "" {
				nowhere++
			} else if !l.mailedAt.IsZero() {
				mailed++
			}
		}
	}
	if len(list) == 0 {
		return nil
	}

	d.gate = &access.Gate{Cluster: d.Cluster, Directory: d.portal.Directory}
	defer d.warnOfRules(ctx, list) // last, because it can take long

	switch one := !d.FromFile && len(d.Rows) == 1; {
	case d.DryRun:
		d.Say("%d would keep their link in %s, and %d of those have got their mail", len(list), d.OutFile, mailed)
		return nil
	case d.Send:
		return d.mailLetters(ctx, list)
	case d.file != nil:
		d.Say("%s has the links of %d, of whom %d have no address. Destroy it when everybody has theirs", d.OutFile, len(list), nowhere)
		return nil
	case d.Format == "json" && d.portal.URL == "":
		return d.Print(tokens)
	case d.Format == "json":
		return d.Print(links)
	case one && d.portal.URL == "":
		return d.Print(tokens[0])
	case one:
		return d.Print(links[0])
	case d.portal.URL != "":
		return d.WriteCSV(linkTableRows(links)...)
	}
	rows := [][]string{{"account", "invitation", "expires_at"}}
	for _, x := range tokens {
		rows = append(rows, []string{x.Account, x.Invitation.Reveal(), term.FormatTime(x.ExpiresAt)})
	}
	return d.WriteCSV(rows...)
}
