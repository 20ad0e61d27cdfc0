package connect

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"strongroom.internal/appliance/internal/people/directory"
)

// groupGauge counts one kind of trouble with groups, and logs it when it grows.
type groupGauge struct {
	prometheus.Gauge
	reported int
}

func (s *service) addGroupGauge(gauge prometheus.Gauge) *groupGauge {
	s.collectors = append(s.collectors, gauge)
	return &groupGauge{Gauge: gauge}
}

func (g *groupGauge) report(log func(string, ...any), message string, problems []error) {
	if len(problems) > g.reported {
		log(message, "error", errors.Join(problems...))
	}
	g.reported = len(problems)
	g.Set(float64(g.reported))
}

// groupWatch repeats the check of groups while a connector runs, because rules and groups change without a restart.
type groupWatch struct {
	*service
	missing, outdated, unknown, nearlyEmpty *groupGauge

	missingByName *prometheus.GaugeVec
	missingLabels [][2]string // those that missingByName has
	isUnsaved     bool
	isForgotten   bool
}

// startWatchingGroups runs a groupWatch until ctx ends.
func (s *service) startWatchingGroups(ctx context.Context) {
	w := &groupWatch{
		service: s,
		missing: s.addGroupGauge(prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "strongroom_connector_missing_groups", ConstLabels: s.labels,
			Help: "Groups that settings or rules name, and the directory lacks.",
		})),
		missingByName: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "strongroom_connector_group_missing", ConstLabels: s.labels,
			Help: "1 for each missing group, with the setting or rule that names it.",
		}, []string{"setting", "group"}),
		outdated: s.addGroupGauge(prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "strongroom_connector_outdated_groups", ConstLabels: s.labels,
			Help: "Settings and rules that still work, although their group was renamed, or deleted while empty.",
		})),
		unknown: s.addGroupGauge(prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "strongroom_connector_unreadable_groups", ConstLabels: s.labels,
			Help: "Settings and rules that restrict everybody, because the connector sees no members of their group.",
		})),
		nearlyEmpty: s.addGroupGauge(prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "strongroom_connector_nearly_empty_groups", ConstLabels: s.labels,
			Help: "Settings and rules that will restrict everybody when the last member leaves their group.",
		})),
	}
	s.collectors = append(s.collectors, w.missingByName)

	go s.repeatTask(ctx, "checking groups", longStallLimit, w.updateGauges)
}

func (w *groupWatch) updateGauges(ctx context.Context) {
	var unknown []error
	if gate := w.access.gate; gate != nil {
		_, _ = w.access.fetchRules(ctx) // the health check reports the cluster
		for _, fact := range w.listMissingFacts(gate.KnownRules()) {
			if !fact.IsAddress {
				unknown = append(unknown, fact)
			}
		}
	}

	if w.directory != nil {
		groups, err := w.checkGroups(ctx)
		if err != nil {
			return // the health check reports the directory
		}
		unknown = append(unknown, groups.Hidden...)
		w.nameMissingGroups(groups.Missing)
		w.missing.report(w.log.Error, "a group is missing", groups.Missing)
		w.nearlyEmpty.report(w.log.Warn, "a group is nearly empty", groups.NearlyEmpty)
		w.outdated.report(w.log.Warn, "a group was renamed or deleted", groups.Outdated)

		if groups.Unsaved != nil && !w.isUnsaved {
			w.log.Warn("the record of groups can't be saved", "error", groups.Unsaved)
		}
		if groups.Forgotten != nil && !w.isForgotten {
			w.log.Warn("the record of groups is lost", "error", groups.Forgotten)
		}
		w.isUnsaved, w.isForgotten = groups.Unsaved != nil, groups.Forgotten != nil
	}
	w.unknown.report(w.log.Error, "a group's members are unknown", unknown)
}

// nameMissingGroups updates the series from which the alert takes the name of each missing group.
func (w *groupWatch) nameMissingGroups(problems []error) {
	var current [][2]string
	for _, problem := range problems {
		if missing, is := errors.AsType[directory.MissingGroupError](problem); is {
			labels := [2]string{missing.Key, strings.ToValidUTF8(cmp.Or(missing.LastDN, missing.Group), "?")}
			w.missingByName.WithLabelValues(labels[:]...).Set(1)
			current = append(current, labels)
		}
	}

	for _, labels := range w.missingLabels {
		if !slices.Contains(current, labels) {
			w.missingByName.DeleteLabelValues(labels[:]...)
		}
	}
	w.missingLabels = current
}
