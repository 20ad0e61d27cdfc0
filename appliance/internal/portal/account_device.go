package portal

import (
	"maps"
	"net/http"
	"slices"
	"time"

	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/portal/deviceapp"
)

// addsDevice reports whether the change leads to the app: in this browser, or by a QR code.
func (c accountChange) addsDevice() bool {
	return c.form.Get("do") == "add-device" || c.form.Get("do") == "add-this-device"
}

// leavesOnlyWebApps reports that after a removal, an erased storage of a browser could lock the owner out.
func (c accountChange) leavesOnlyWebApps() bool {
	removed := findCredential(c.account, c.form.Get("id"))
	others := slices.DeleteFunc(slices.Clone(c.account.Credentials), func(k wire.Credential) bool { return k.ID == removed.ID })
	return deviceapp.IsLastingFactor(*removed) && !slices.ContainsFunc(others, deviceapp.IsLastingFactor)
}

// handOverToDevice answers a change that addsDevice. The session's proof must be fresh.
func (p *deviceSetup) handOverToDevice(w http.ResponseWriter, r *http.Request, c accountChange) {
	if c.account.Protection.KeysOnly {
		p.redirectHome(w, r, errorFlash("problem.keys-only"))
		return
	}
	now := time.Now()
	lastAddition := findLastAddition(c.account, wire.KindDevice)
	contents := devicePass{
		StepUp: c.StepUp, IssuedMS: now.UnixMilli(), Password: c.Person.Password, proofRecord: c.proofRecord,
		AfterMS: max(lastAddition.UnixMilli(), 0) + 1,
	}
	pass := p.seal(devicePassPurpose(c.Account), now.Add(passLife).Truncate(time.Second), contents)
	link := deviceapp.SetupLink{Account: c.Account, Login: c.Name, Pass: wire.NewSecret(pass)}
	page := deviceSetupPage{
		Login: c.Name, Link: link.URL(""), Account: c.Account,
		LastAddition: lastAddition, Until: now.Add(passLife),
		Provers: slices.Collect(maps.Keys(c.proofRecord.By)),
	}
	p.showDeviceSetup(w, r, page, c.form.Get("do") == "add-this-device")
}
