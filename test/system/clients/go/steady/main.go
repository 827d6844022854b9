// Command steady uses etcd's Go client as kube-apiserver does: with several connections to each member, a watch that
// requires a leader, and no retries. It runs until its input ends, and prints every failure. The argument is the client URLs.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// gRPC does not keep a request above 256 KiB, so it cannot send the last size again after a GOAWAY.
var valueSizes = []int{10, 10, 10, 10, 10, 300_000}

func main() {
	running, stop := context.WithCancel(context.Background())
	var writers sync.WaitGroup
	for id, size := range valueSizes {
		client, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(os.Args[1], ","), Logger: zap.NewNop()})
		if err != nil {
			log.Fatal(err)
		}
		writers.Go(func() { write(running, client, fmt.Sprint("steady/", id), strings.Repeat("v", size)) })
	}
	io.Copy(io.Discard, os.Stdin)
	stop()
	writers.Wait()
}

// write puts the key, and waits for its event, until running ends.
func write(running context.Context, client *clientv3.Client, key, value string) {
	events := client.Watch(clientv3.WithRequireLeader(context.Background()), key, clientv3.WithCreatedNotify())
	<-events
	var count int
	var slowest time.Duration
	for ; running.Err() == nil; time.Sleep(5*time.Millisecond + time.Duration(len(value))*200) {
		start := time.Now()
		call, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		if err := putAndHear(call, client, events, key, value); err != nil {
			fmt.Println(key, err)
		}
		cancel()
		count, slowest = count+1, max(slowest, time.Since(start))
	}
	log.Println(key, count, "writes, the slowest in", slowest)
}

func putAndHear(call context.Context, client *clientv3.Client, events clientv3.WatchChan, key, value string) error {
	put, err := client.Put(call, key, value)
	for revision := int64(0); err == nil && revision < put.Header.Revision; {
		select {
		case response, isOpen := <-events:
			if !isOpen || response.Err() != nil {
				log.Fatal("the watch ended: ", response.Err())
			}
			for _, event := range response.Events {
				revision = event.Kv.ModRevision
			}
		case <-call.Done():
			err = fmt.Errorf("no event: %w", call.Err())
		}
	}
	return err
}
