package portal

import (
	"net/http"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/guard"
	"strongroom.internal/appliance/internal/portal/oidc"
	"strongroom.internal/appliance/internal/texts"
)

// site is what every flow embeds: pages, flash messages, languages, seals, tickets and the tenant's policy.
type site struct {
	URL     string
	Company string
	Logo    []byte
	Texts   *texts.Catalog
	Cluster *client.Client
	Log     hclog.Logger

	mux                 *http.ServeMux
	guard               *guard.Guard
	isHTTPS             bool         // people reach it by HTTPS
	hasAccountPage      bool         // the first page signs people in
	offersPasswordReset bool         // pages that ask for a password link to its reset
	originWarningPeriod atomic.Int64 // the ten minutes in which the log last said that the origin is missing
	translatedPages     sync.Map     // by page and language

	chooseLanguage func(preferenceLists ...string) texts.Language
	// With these, each page leads back to the service whose request waits. Call nameService only if there is a detour.
	findDetour  func(http.ResponseWriter, *http.Request) (d detour, ok bool)
	nameService func(oidc.Request) string
}

func newSite(c Config) *site {
	isHTTPS := strings.HasPrefix(c.URL, "https:")
	return &site{
		URL:                 c.URL,
		Company:             c.Company,
		Logo:                c.Logo,
		Texts:               c.Texts,
		Cluster:             c.Cluster,
		Log:                 c.Log,
		mux:                 http.NewServeMux(),
		guard:               newGuard(c, isHTTPS),
		isHTTPS:             isHTTPS,
		hasAccountPage:      c.Directory != nil,
		offersPasswordReset: c.PasswordReset != nil,
		chooseLanguage:      c.chooseLanguage,
		nameService:         c.OIDC.ServiceName,
	}
}
