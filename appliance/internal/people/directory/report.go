package directory

import (
	"context"
	"fmt"
	"slices"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
)

// The cluster never reads the directory. So whoever sees a disabled user or a new password reports it, and the cluster
// decides what that revokes.

// disabledReportTimeout bounds the report of a user who is rejected in any case.
const disabledReportTimeout = 2 * time.Second

// undatedPasswordTime stands for a password without a date, as a user's first one in OpenLDAP is. It is earlier than
// every change, so the cluster asks for it only after a restore. Without that report, the next change isn't routine.
var undatedPasswordTime = time.Unix(1, 0)

// MeansDisabled reports whether the user's entry says that they are disabled, or past their end date. A missing entry
// doesn't count: a replica may lag, or a permission may be wrong.
func (r Refusal) MeansDisabled() bool { return r == ErrDisabled || r == ErrEnded }

// ReportChanges tells the cluster if the user is disabled, or has a password that the account doesn't know of yet.
// If hasRevoked, the account that was passed is outdated. An error means that something that has to be revoked may
// still work, so don't admit the user. The report of a routine change never causes one.
func (p Person) ReportChanges(ctx context.Context, cluster *client.Client, a *wire.Account) (hasRevoked bool, _ error) {
	if a.Person != nil && a.Person.ID != p.ID { // it has been linked to somebody else
		return false, nil
	}

	report := wire.DirectoryReport{
		Disabled: p.Barred.MeansDisabled(), PasswordChangedAt: p.findUnreportedChange(a.PasswordWatch, time.Now()),
	}
	if !report.Disabled && report.PasswordChangedAt.IsZero() {
		return false, nil
	}

	answer, err := cluster.ReportDirectory(client.WithIdempotencyKey(ctx, ""), a.Account, report)
	switch {
	case !report.Disabled && !a.PasswordWatch.AtRisk:
		return false, nil
	case err != nil:
		return false, fmt.Errorf("reporting a change in the directory: %w", err)
	}
	return answer.Entry != 0, nil
}

// findUnreportedChange returns the time of the last password change if the cluster asks for it, and otherwise zero.
func (p Person) findUnreportedChange(watch *wire.PasswordWatch, now time.Time) time.Time {
	if watch == nil {
		return time.Time{}
	}

	changed, _ := parsePasswordSet(p.PasswordSet)
	switch {
	case p.DN == "": // a missing entry says nothing about the password
		return time.Time{}
	case p.PasswordSet == "":
		changed = undatedPasswordTime
	case p.PasswordSet == mustChangeMark && watch.AtRisk: // Active Directory doesn't date a temporary password
		changed = now
	}
	if changed = changed.Truncate(time.Millisecond); !changed.After(watch.ChangedAfter) {
		return time.Time{}
	}
	return changed
}

// FindAccountAndReport is FindAccount followed by ReportChanges. Use it for a sign-in, before any proof is checked.
func (p Person) FindAccountAndReport(ctx context.Context, cluster *client.Client) (string, error) {
	read := map[string]*wire.Account{}
	name, err := p.findAccount(ctx, cluster, read)
	if err == nil && !slices.Contains(p.spellings(), name) {
		_, err = readCandidate(ctx, cluster, name, read)
	}
	if err == nil && read[name] != nil {
		_, err = p.ReportChanges(ctx, cluster, read[name])
	}

	if err != nil {
		return "", err
	}
	return name, nil
}

// ReportIfDisabled takes the results of Find or Authenticate, and reports the user if they were rejected as disabled.
// It ignores a failure, which the next attempt makes up for.
func (d *Directory) ReportIfDisabled(ctx context.Context, cluster *client.Client, p Person, err error) {
	if !RefusalOf(err).MeansDisabled() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, disabledReportTimeout)
	defer cancel()

	if p.Account == "" { // Authenticate has returned only the login
		p, _ = d.Find(ctx, p.Login)
	}
	if p.Account != "" && p.Barred.MeansDisabled() {
		_, _ = p.FindAccountAndReport(ctx, cluster)
	}
}

// FindForSignIn is FindWithAccount, and reports what it has seen to the cluster.
func (d *Directory) FindForSignIn(
	ctx context.Context, cluster *client.Client, name string, stripDomains ...string,
) (_ Person, account string, _ error) {
	p, err := d.findByNameOrID(ctx, name, stripDomains)
	d.ReportIfDisabled(ctx, cluster, p, err)
	if err == nil {
		account, err = p.FindAccountAndReport(ctx, cluster)
	}
	return p, account, err
}
