package sms

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestOneMessageTriesAProviderThatWasDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var health providerHealth
		countTries := func() (tries int) {
			for range 10 {
				if health.claimTry() {
					tries++
				}
			}
			return tries
		}

		health.recordAttempt(attempt{err: errors.New("no answer")}, "+14155550161")
		atOnce := countTries()
		<-time.After(tryLastFor)
		later := countTries()
		health.recordAttempt(attempt{}, "+14155550161")

		if recovered := countTries(); atOnce != 0 || later != 1 || recovered != 10 {
			t.Errorf("of 10 messages, %d try it at once, %d later, and %d after a success", atOnce, later, recovered)
		}
	})
}
