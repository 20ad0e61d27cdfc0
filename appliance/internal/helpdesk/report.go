package helpdesk

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/people/report"
)

const (
	// reportPatience is how long a request waits for the report before it shows the progress.
	reportPatience = 2 * time.Second
	// maxReportNames is how many people of a group the page lists. The CSV has all.
	maxReportNames = 25
)

// reportPage is the page of a finished report.
type reportPage struct {
	*report.Report
	Lists []reportList
	Week  report.Day // the sums
}

// reportList is the first people of a group.
type reportList struct {
	report.Group
	Count  int
	People []reportName
}

type reportName struct {
	report.Person
	Path, Name string
}

func newReportReader(cluster *client.Client) *report.Reader {
	return &report.Reader{Read: func(ctx context.Context, onProgress func(report.Progress)) (*report.Report, error) {
		return report.Read(ctx, cluster, report.Options{Now: time.Now(), UnusedDays: report.DefaultUnusedDays, OnProgress: onProgress})
	}}
}

// requireReport gives next the report, or shows a page with the progress that loads itself again.
func (d *Desk) requireReport(v visit, next func(*report.Report) error) error {
	r, progress, err := d.reports.Await(reportPatience)
	if err != nil {
		return err
	}
	if r == nil {
		v.w.Header().Set("Refresh", "1")
		return d.renderPage(v, view{Page: "report-progress", Title: "Making the report", Data: progress})
	}
	return next(r)
}

func (d *Desk) showReport(v visit) error {
	return d.requireReport(v, func(r *report.Report) error {
		page := reportPage{Report: r, Week: r.SumDays()}
		for _, group := range []report.Group{report.TextsOnly, report.NoFactor, report.NotSignedIn} {
			page.Lists = append(page.Lists, listFirstPeople(r, group))
		}
		if waived := listFirstPeople(r, report.Waived); waived.Count > 0 {
			page.Lists = append(page.Lists, waived)
		}
		return d.renderPage(v, view{Page: "report", Title: "Report", Data: page})
	})
}

func listFirstPeople(r *report.Report, group report.Group) reportList {
	people := r.ListPeople(group)
	list := reportList{Group: group, Count: len(people)}
	for _, p := range people[:min(len(people), maxReportNames)] {
		list.People = append(list.People, reportName{Person: p, Path: pathOfAccount(p.Account), Name: cmp.Or(p.Login, p.Account)})
	}
	return list
}

func (d *Desk) downloadReport(v visit) error {
	query := v.r.URL.Query()
	table := cmp.Or(query.Get("table"), "people")
	group, isGroup := report.FindGroup(cmp.Or(query.Get("group"), report.Everybody.Name))
	if !isGroup || !slices.Contains(report.Tables, table) {
		return refusal{http.StatusNotFound, "The report has no such table. Use the links on its page."}
	}
	return d.requireReport(v, func(r *report.Report) error {
		name := table
		if table == "people" {
			name += "-" + group.Name
		}
		header := v.w.Header()
		header.Set("Content-Type", "text/csv; charset=utf-8")
		header.Set("Content-Disposition", fmt.Sprintf(`attachment; filename="report-%s-%s.csv"`, r.ReadAt.Format(time.DateOnly), name))
		header.Set("Cache-Control", "no-store")
		_, _ = fmt.Fprint(v.w, "\ufeff") // without this mark, Excel doesn't read UTF-8
		if err := r.WriteCSV(v.w, table, group); err != nil {
			d.Log.Info("a download of the report has ended early", "reason", err)
		}
		return nil
	})
}
