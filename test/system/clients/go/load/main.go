// Command load sends puts of 4 KiB through etcd's Go client in a closed loop, for `make bench`.
// It reads back each writer's last put and prints the result as JSON.
package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	connections   = 4
	writerCount   = 256
	keysPerWriter = 40
	valueBytes    = 4096
)

// A writer owns its keys and stops at its first failure.
type writer struct {
	client    *clientv3.Client
	key       string
	value     [valueBytes]byte
	latencies []time.Duration
	retries   int
	failure   error
}

func (w *writer) run(ctx context.Context, id int, end time.Time) {
	rand.Read(w.value[:])
	for n := 0; n == 0 || time.Now().Before(end); n++ {
		w.key = fmt.Sprintf("go-%029d", id*keysPerWriter+n%keysPerWriter)
		binary.BigEndian.PutUint32(w.value[:], uint32(n))
		start := time.Now()
		if w.failure = w.put(ctx); w.failure != nil {
			return
		}
		w.latencies = append(w.latencies, time.Since(start))
	}
}

// put retries while the server sheds load, until the context expires.
func (w *writer) put(ctx context.Context) error {
	for ; ; w.retries++ {
		_, err := w.client.Put(ctx, w.key, string(w.value[:]))
		if err == nil || !strings.Contains(err.Error(), "too many requests") {
			return err
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func (w *writer) readBack(ctx context.Context) {
	response, err := w.client.Get(ctx, w.key)
	must(err)
	if len(response.Kvs) != 1 || !bytes.Equal(response.Kvs[0].Value, w.value[:]) {
		log.Fatalf("%s does not hold its last acknowledged write", w.key)
	}
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: load CLIENT_URL DURATION")
	}
	duration, err := time.ParseDuration(os.Args[2])
	must(err)
	ctx, cancel := context.WithTimeout(context.Background(), duration+time.Minute)
	defer cancel()
	var clients [connections]*clientv3.Client
	for i := range clients {
		clients[i], err = clientv3.New(clientv3.Config{Endpoints: os.Args[1:2], DialTimeout: 10 * time.Second})
		must(err)
		defer clients[i].Close()
	}

	writers := make([]*writer, writerCount)
	start := time.Now()
	var group sync.WaitGroup
	for i := range writers {
		writers[i] = &writer{client: clients[i%connections]}
		group.Go(func() { writers[i].run(ctx, i, start.Add(duration)) })
	}
	group.Wait()
	result := map[string]any{"seconds": time.Since(start).Seconds(), "refused": 0}
	var usage syscall.Rusage
	must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))

	var latencies []time.Duration
	failures, retries := 0, 0
	for _, w := range writers {
		latencies = append(latencies, w.latencies...)
		retries += w.retries
		if w.failure == nil {
			w.readBack(ctx)
		} else if failures++; failures == 1 {
			result["firstFailure"] = w.failure.Error()
		}
	}
	if len(latencies) == 0 {
		log.Fatalf("no put succeeded: %s", result["firstFailure"])
	}
	slices.Sort(latencies)
	at := func(quantile float64) float64 {
		return latencies[int(quantile*float64(len(latencies)-1))].Seconds() * 1000
	}
	result["acknowledged"] = len(latencies)
	result["retries"] = retries
	result["unknown"] = failures
	result["latencyMs"] = map[string]float64{"p50": at(0.5), "p90": at(0.9), "p99": at(0.99), "p999": at(0.999), "max": at(1)}
	result["generatorCpuUsPerCall"] = float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1000 / float64(len(latencies))
	must(json.NewEncoder(os.Stdout).Encode(result))
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
