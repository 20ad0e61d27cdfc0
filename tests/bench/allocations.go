package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// allocations is what Go programs have allocated on the heap.
type allocations struct{ objects, bytes float64 }

func (a allocations) add(b allocations) allocations {
	return allocations{a.objects + b.objects, a.bytes + b.bytes}
}

func (a allocations) subtract(b allocations) allocations {
	return allocations{a.objects - b.objects, a.bytes - b.bytes}
}

// metricsAddresses are the addresses at which nodes serve their metrics.
type metricsAddresses []string

// countAllocations takes a measurement, and adds to it what the nodes have allocated meanwhile.
func (nodes metricsAddresses) countAllocations(
	ctx context.Context, measure func() (*measurement, error),
) (*measurement, error) {
	// Serving the metrics allocates too. Two readings in a row show how much.
	first, errFirst := nodes.sumAllocations(ctx)
	before, errBefore := nodes.sumAllocations(ctx)
	if err := errors.Join(errFirst, errBefore); err != nil {
		return nil, err
	}
	costOfReading := before.subtract(first)

	m, err := measure()
	if err != nil {
		return nil, err
	}

	after, err := nodes.sumAllocations(ctx)
	m.allocated = after.subtract(before).subtract(costOfReading)
	return m, err
}

func (nodes metricsAddresses) sumAllocations(ctx context.Context) (sum allocations, _ error) {
	for _, address := range nodes {
		allocated, err := readAllocations(ctx, address)
		if err != nil {
			return sum, fmt.Errorf("reading the metrics at %s: %w", address, err)
		}
		sum = sum.add(allocated)
	}
	return sum, nil
}

// readAllocations returns what one node has allocated since it started.
func readAllocations(ctx context.Context, address string) (a allocations, _ error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/metrics", nil)
	if err != nil {
		return a, err
	}
	request.Header.Set("Accept-Encoding", "identity") // a compressor would allocate far more, and only now and then

	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return a, err
	}
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	if err != nil {
		return a, err
	}

	wanted := map[string]*float64{"go_memstats_mallocs_total": &a.objects, "go_memstats_alloc_bytes_total": &a.bytes}
	for name, value := range wanted {
		_, rest, _ := strings.Cut(string(page), "\n"+name+" ")
		if _, err := fmt.Sscan(rest, value); err != nil {
			return a, fmt.Errorf("the answer (%s) has no number for %s", response.Status, name)
		}
	}
	return a, nil
}
