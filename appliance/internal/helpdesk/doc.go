// Package helpdesk serves the pages of a help desk. Staff find a person, see why they can't get in, and suspend what is stolen. Whatever
// opens an account is a proposal, which officers sign here with their passkeys. The desk only carries those signatures.
//
// Like the portal, it stores nothing. Its pages are in English.
//
//	signin.go, session.go    who gets in
//	keys.go, policy.go       what it demands of its two keys, and of the tenant's policy
//	search.go, subject.go    finding a person
//	person.go, diagnosis.go  their page; credentials.go and history.go have its words
//	warnings.go              signs that someone else knows a password
//	acts.go, actform.go      what staff can do, and ask for
//	proposals.go, vote.go    what officers see, and sign
//	handover.go              the link or the pass of a proposal, which only desks can compute; showing.go shows it once
//	tickets.go               what all desks remember together
//	outbox.go, letters.go    mail to officers and owners; mailing.go decides which desk sends it
//	report.go                the report for the head of security
//
// It may import the groups people and base, and reaches the cluster only through its API.
package helpdesk
