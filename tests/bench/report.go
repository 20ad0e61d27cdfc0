package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// series is the rounds of one kind of work at one product. Its figures are medians.
type series []*measurement

// A figure of a measurement; times are in nanoseconds.
type figure func(*measurement) float64

func p50(m *measurement) float64 { return float64(m.percentile(0.5)) }
func p99(m *measurement) float64 { return float64(m.percentile(0.99)) }
func cpu(m *measurement) float64 { return float64(m.totalCPU()) }

func allocatedObjects(m *measurement) float64 { return m.allocated.objects / float64(m.requests) }
func allocatedBytes(m *measurement) float64   { return m.allocated.bytes / float64(m.requests) }

func busiestCPU(m *measurement) float64 {
	return float64(m.cpu.sumOfBusiestServer()) / float64(m.requests)
}

func (s series) median(of figure) float64 {
	values := make([]float64, len(s))
	for i, m := range s {
		values[i] = of(m)
	}
	slices.Sort(values)
	return values[len(values)/2]
}

func section(title string) {
	fmt.Printf("\n%s\n  %-28s %7s %9s %8s %8s %9s\n", title, "", "callers", "per s", "p50", "p99", "CPU each")
}

func (s series) report(name string) {
	fmt.Printf("  %-28s %7d %9.0f %8s %8s", name, s[0].callers, s.median((*measurement).rate), round(s.median(p50)), round(s.median(p99)))
	var shares []string
	for _, kind := range slices.Sorted(maps.Keys(s[0].cpu.sumByKind())) {
		share := func(m *measurement) float64 { return float64(m.cpu.sumByKind()[kind]) / float64(m.requests) }
		shares = append(shares, kind+" "+round(s.median(share)))
	}
	if len(shares) > 0 {
		fmt.Printf(" %9s  (%s; busiest server %s)",
			round(s.median(cpu)), strings.Join(shares, ", "), round(s.median(busiestCPU)))
	}
	if objects := s.median(allocatedObjects); objects > 0 {
		fmt.Printf("  %.0f allocations and %.1f KB each", objects, s.median(allocatedBytes)/1000)
	}
	fmt.Println()
}

func (s series) reportAgainst(other series, name string) {
	ratio := func(of figure) float64 { return s.median(of) / other.median(of) }
	fmt.Printf("  %s: rate × %.2f, p50 × %.2f, p99 × %.2f, CPU time × %.2f, of the busiest server × %.2f\n",
		name, ratio((*measurement).rate), ratio(p50), ratio(p99), ratio(cpu), ratio(busiestCPU))
}

func round(nanoseconds float64) string {
	d := time.Duration(nanoseconds)
	switch {
	case d < time.Millisecond:
		return d.Round(time.Microsecond).String()
	case d < 10*time.Millisecond:
		return d.Round(10 * time.Microsecond).String()
	}
	return d.Round(time.Millisecond).String()
}
