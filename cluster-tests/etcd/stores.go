package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// A store has durable writes and linearizable reads of one key.
type store interface {
	write(ctx context.Context, key, value string) error
	read(ctx context.Context, key, _ string) error
}

func connect(system string, addresses []string, callers int) (store, error) {
	switch system {
	case "hearth":
		client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: callers}}
		return &hearth{client: client, addresses: addresses, secret: os.Getenv("HEARTH_API_SECRET")}, nil
	case "etcd":
		client, err := clientv3.New(clientv3.Config{Endpoints: addresses})
		return etcd{client}, err
	}
	return nil, fmt.Errorf("the system must be hearth or etcd, not %q", system)
}

// hearth stores keys as system properties. Connections are persistent.
type hearth struct {
	client    *http.Client
	addresses []string
	secret    string
	turn      atomic.Uint64
}

// url picks the next node, as a round-robin load balancer does.
func (h *hearth) url() string {
	return "http://" + h.addresses[h.turn.Add(1)%uint64(len(h.addresses))] + "/plugins/restapi/v1/system/properties"
}

func (h *hearth) write(ctx context.Context, key, value string) error {
	return h.send(ctx, http.MethodPost, h.url(), `{"key":"`+key+`","value":"`+value+`"}`)
}

func (h *hearth) read(ctx context.Context, key, _ string) error {
	return h.send(ctx, http.MethodGet, h.url()+"/"+key, "")
}

func (h *hearth) send(ctx context.Context, method, url, body string) error {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header = http.Header{"Authorization": {h.secret}, "Accept": {"application/json"}, "Content-Type": {"application/json"}}
	response, err := h.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode >= 300 {
		return fmt.Errorf("%s %s: %s %s", method, url, response.Status, text)
	}
	return err
}

// etcd's client multiplexes all callers on one gRPC connection to each member, and uses the members in turn.
type etcd struct{ client *clientv3.Client }

func (e etcd) write(ctx context.Context, key, value string) error {
	_, err := e.client.Put(ctx, key, value)
	return err
}

func (e etcd) read(ctx context.Context, key, _ string) error {
	response, err := e.client.Get(ctx, key)
	if err == nil && len(response.Kvs) != 1 {
		return fmt.Errorf("etcd does not have the key %s", key)
	}
	return err
}

// printFollower fails while the members have no leader.
func printFollower(addresses []string) error {
	client, err := clientv3.New(clientv3.Config{Endpoints: addresses})
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	for _, address := range addresses {
		status, err := client.Status(ctx, address)
		if err != nil {
			return err
		}
		if status.Leader != 0 && status.Leader != status.Header.MemberId {
			_, err := fmt.Println(address)
			return err
		}
	}
	return errors.New("etcd has no leader")
}
