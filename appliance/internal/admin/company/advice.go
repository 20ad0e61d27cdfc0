package company

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"

	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/appliance/internal/people/directory"
)

// withAdvice puts plain words before the error of a trial: what is wrong, and which key of the company's file changes it.
func withAdvice(err error) error {
	var advice string
	switch {
	case errors.Is(err, connect.ErrDirectoryTrial):
		if advice = adviseOnConnection(err, "directory", "ldap.urls"); advice == "" {
			advice = adviseOnDirectory(err)
		}
	case errors.Is(err, connect.ErrMailTrial):
		if advice = adviseOnConnection(err, "mail server", "smtp.url"); advice == "" {
			advice = adviseOnMail(err)
		}
	}
	if advice == "" {
		return err
	}
	return fmt.Errorf("%s.\n%w", advice, err)
}

func isErrorOfType[E error](err error) bool {
	_, is := errors.AsType[E](err)
	return is
}

// adviseOnConnection explains the failures that all servers share. urlKey is the key with the server's address.
func adviseOnConnection(err error, server, urlKey string) string {
	protocol, _, _ := strings.Cut(urlKey, ".") // which is also the name of the server's table
	text := err.Error()                        // StartTLS keeps only the text of its cause
	timeout, _ := errors.AsType[net.Error](err)

	switch {
	case isErrorOfType[*net.DNSError](err):
		return fmt.Sprintf("the name of the %s can't be resolved on that server. Check %s", server, urlKey)
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Sprintf("nothing listens at the address of the %s. Check the host and the port in %s", server, urlKey)
	case errors.Is(err, context.DeadlineExceeded), timeout != nil && timeout.Timeout():
		return fmt.Sprintf("the %s doesn't answer. Check the firewall, and that %s has %ss:// only for a port with TLS",
			server, urlKey, protocol)
	case isErrorOfType[x509.UnknownAuthorityError](err), strings.Contains(text, "unknown authority"):
		return fmt.Sprintf("the certificate of the %s is from an unknown authority. "+
			"Give that authority's certificate with %s.ca_file", server, protocol)
	case strings.Contains(text, "x509: "):
		return fmt.Sprintf("the certificate of the %s has expired, or lacks the name in %s. "+
			"Use a name that it has, or renew it", server, urlKey)
	case strings.Contains(text, "starting TLS"), strings.Contains(text, "TLS handshake"):
		return fmt.Sprintf("the %s doesn't start TLS. In %s, %ss:// is for a port with TLS, "+
			"and %[3]s:// for one that upgrades to it", server, urlKey, protocol)
	}
	return ""
}

const replacePasswordAdvice = "--secret NAME=FILE replaces a password that a server has"

func adviseOnDirectory(err error) string {
	switch text := err.Error(); {
	case strings.Contains(text, "signing in with bind_dn"):
		return "the directory refuses the user or the password. Check ldap.bind_dn; " + replacePasswordAdvice
	case strings.Contains(text, "reading the group"):
		return "the directory doesn't show that group. Check directory.group"
	case errors.Is(err, directory.ErrNoMembers):
		return "the group has nobody under the base. Check directory.group and ldap.base_dn"
	case strings.Contains(text, "under base_dn"):
		return "the directory shows no people there. Check ldap.base_dn and ldap.kind"
	}
	return ""
}

func adviseOnMail(err error) string {
	switch text := err.Error(); {
	case strings.Contains(text, "[smtp.oauth]"):
		return "the application can't sign in to send mail. " +
			"Check smtp.oauth.tenant, smtp.oauth.client_id and the client secret"
	case strings.Contains(text, "it offers neither"):
		return "the mail server doesn't accept passwords at this address. Check smtp.url, or remove smtp.user"
	case strings.Contains(text, "signing in"):
		return "the mail server refuses the user or the password. Check smtp.user; " + replacePasswordAdvice
	case strings.Contains(text, "naming the sender"):
		return "the mail server doesn't accept mail from this sender. Check smtp.from, and whether it needs smtp.user"
	}
	return ""
}
