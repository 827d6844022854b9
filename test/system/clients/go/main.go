// Tests etcd's own Go client while members stop and start. Its balancer and retries must hide the outages, its watch must
// receive every write once, and its session must keep a lock. The arguments are the client URLs and a duration in seconds.
// CERTIFICATES names a folder with ca.crt, client.crt and client.key.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func main() {
	seconds, err := strconv.Atoi(os.Args[2])
	must(err)
	client, err := clientv3.New(clientv3.Config{
		Endpoints:            strings.Split(os.Args[1], ","),
		TLS:                  certificates(os.Getenv("CERTIFICATES")),
		DialTimeout:          10 * time.Second,
		DialKeepAliveTime:    2 * time.Second,
		DialKeepAliveTimeout: 2 * time.Second,
	})
	must(err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(seconds+60)*time.Second)
	defer cancel()

	session, err := concurrency.NewSession(client, concurrency.WithTTL(30))
	must(err)
	mutex := concurrency.NewMutex(session, "go/lock")
	must(mutex.Lock(ctx))

	first, err := client.Put(ctx, "go/counter", "0")
	must(err)
	// WithRequireLeader is left out: on an overloaded machine an election can take longer than such a watch waits.
	watched := client.Watch(ctx, "go/counter", clientv3.WithRev(first.Header.Revision+1))

	// A put whose response was lost may have been applied, so each writes its number only if the previous number is stored.
	end := time.Now().Add(time.Duration(seconds) * time.Second)
	written, lost := 0, 0
	for time.Now().Before(end) {
		before, next := strconv.Itoa(written), strconv.Itoa(written+1)
		attempt, stop := context.WithTimeout(ctx, 5*time.Second)
		answer, err := client.Txn(attempt).
			If(clientv3.Compare(clientv3.Value("go/counter"), "=", before)).
			Then(clientv3.OpPut("go/counter", next)).
			Else(clientv3.OpGet("go/counter")).
			Commit()
		stop()
		if err != nil {
			lost++
			continue
		}
		if !answer.Succeeded {
			if found := string(answer.Responses[0].GetResponseRange().Kvs[0].Value); found != next {
				log.Fatalf("after %s comes %s, and %s is there", before, next, found)
			}
		}
		written++
	}

	for heard := 0; heard < written; {
		response, ok := <-watched
		if !ok || response.Err() != nil {
			log.Fatalf("the watch ended after %d: %v", heard, response.Err())
		}
		for _, event := range response.Events {
			heard++
			if string(event.Kv.Value) != strconv.Itoa(heard) {
				log.Fatalf("the watch heard %s as number %d", event.Kv.Value, heard)
			}
		}
	}
	select {
	case <-session.Done():
		log.Fatal("the session was lost, and its lock")
	default:
	}
	must(mutex.Unlock(ctx))
	fmt.Printf("%d written, %d attempts lost\n", written, lost)
}

func certificates(folder string) *tls.Config {
	if folder == "" {
		return nil
	}
	own, err := tls.LoadX509KeyPair(filepath.Join(folder, "client.crt"), filepath.Join(folder, "client.key"))
	must(err)
	authority, err := os.ReadFile(filepath.Join(folder, "ca.crt"))
	must(err)
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(authority)
	return &tls.Config{Certificates: []tls.Certificate{own}, RootCAs: trusted}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
