// A program written for etcd, for test/e2e/kind/programs.test.ts. It connects once, repeats no
// write, and keeps a cache of its keys with a watch. The keys are records for CoreDNS.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"log"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const prefix = "/skydns/org/example/"

func connect() (*clientv3.Client, error) {
	endpoints, err := os.ReadFile("/etcd/endpoints")
	if err != nil {
		return nil, err
	}
	ca, err := os.ReadFile("/etcd/ca.crt")
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return clientv3.New(clientv3.Config{
		Endpoints: strings.Split(string(endpoints), ","),
		TLS: &tls.Config{
			RootCAs: roots,
			// Each new connection reads the certificate, and so follows its renewals.
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
				pair, err := tls.LoadX509KeyPair("/etcd/tls.crt", "/etcd/tls.key")
				return &pair, err
			},
		},
	})
}

// follow lists the keys and then applies their changes, until the watch ends. The client resumes
// an interrupted watch by itself, and ends it if its revision has been compacted.
func follow(client *clientv3.Client, cache *sync.Map) error {
	list, err := client.Get(context.Background(), prefix, clientv3.WithPrefix())
	if err != nil {
		return err
	}
	cache.Clear()
	for _, pair := range list.Kvs {
		cache.Store(string(pair.Key), true)
	}
	from := clientv3.WithRev(list.Header.Revision + 1)
	for response := range client.Watch(context.Background(), prefix, clientv3.WithPrefix(), from) {
		if err := response.Err(); err != nil {
			return err
		}
		for _, event := range response.Events {
			cache.Store(string(event.Kv.Key), true)
		}
	}
	return nil
}

func main() {
	client, err := connect()
	if err != nil {
		log.Fatal(err)
	}
	var cache sync.Map
	go func() {
		for {
			log.Print("the watch ended: ", follow(client, &cache))
			time.Sleep(time.Second)
		}
	}()
	http.HandleFunc("PUT /{name}", func(response http.ResponseWriter, request *http.Request) {
		key := prefix + request.PathValue("name")
		if _, err := client.Put(request.Context(), key, `{"host":"192.0.2.1"}`); err != nil {
			http.Error(response, err.Error(), http.StatusBadGateway)
		}
	})
	http.HandleFunc("GET /cached", func(response http.ResponseWriter, _ *http.Request) {
		names := []string{}
		for key := range cache.Range {
			names = append(names, strings.TrimPrefix(key.(string), prefix))
		}
		if err := json.NewEncoder(response).Encode(names); err != nil {
			log.Print(err)
		}
	})
	log.Fatal(http.ListenAndServe(":8000", nil))
}
