package sms

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/text"
)

var (
	e164        = text.NewPattern(`^\+[1-9][0-9]{6,14}$`)
	wordPattern = text.NewPattern(`[A-Za-z0-9]+`)
)

// Test sends a message without a real code through each provider of a channel, and reports each result.
func (g *Gateway) Test(ctx context.Context, channel, to string, report func(line string)) error {
	providers := g.providersForChannel(channel)
	if !e164.MatchString(to) {
		return errors.New("the number must be + and the country code, and digits only, such as +12025550123")
	} else if country, ok := g.Countries.checkNumber(to); !ok {
		return fmt.Errorf("the number's country %q is not in countries, so it gets no codes", country)
	} else if IsPremiumRate(to) {
		return errors.New("the number is a premium-rate or shared-cost number, so it gets no messages")
	} else if len(providers) == 0 {
		return fmt.Errorf("no provider has a table [providers.%s]", channel)
	}
	m := newTestMessage(channel, to)
	if country, _ := g.Countries.checkNumber(to); channel == wire.ChannelVoice {
		m = g.Languages.translate(m, country)
	}
	var problems []error
	for _, p := range providers {
		ctx, cancel := context.WithTimeout(ctx, g.timeout/time.Duration(len(providers)))
		a := p.send(ctx, g.transport, m)
		cancel()
		if a.err == nil {
			report(p.Name + ": taken")
			continue
		}
		// An answer may quote the password in any escaping, and letters and digits stay the same in all of them.
		answer, password := string(a.answer), p.Password.Reveal()
		for _, word := range wordPattern.FindAllString(base64.StdEncoding.EncodeToString([]byte(p.User+":"+password))+" "+password, -1) {
			answer = strings.ReplaceAll(answer, word, "*")
		}
		if answer != "" {
			a.err = fmt.Errorf("%w: %.300q", a.err, answer)
		}
		problems = append(problems, fmt.Errorf("%s: %w", p.Name, a.err))
	}
	return errors.Join(problems...)
}
