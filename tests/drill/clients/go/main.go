// The drill's applications in Go. ../../libraries.py describes the commands and the events.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

const pauseAfterError = 500 * time.Millisecond

type record struct {
	topic     string
	partition int32
	value     string
}

type application struct {
	name, kind, user, password string
	topics, brokers            []string
	tls                        *tls.Config
	unsent                     chan record
	running                    context.Context
	stop                       context.CancelFunc
}

func (a *application) report(event, format string, details ...any) {
	fmt.Println(event, a.name, strings.ReplaceAll(fmt.Sprintf(format, details...), "\n", " "))
}

func (a *application) reportResult(value any, err error) {
	if err == nil {
		a.report("acknowledged", "%s", value)
	} else {
		a.report("failed", "%s %v", value, err)
	}
}

func (a *application) reportError(err error) {
	if err != nil && a.running.Err() == nil {
		a.report("error", "%v", err)
		time.Sleep(pauseAfterError)
	}
}

func start(words []string) *application {
	a := &application{name: words[1], kind: words[2], topics: strings.Split(words[3], ","),
		brokers: strings.Split(words[4], ","), unsent: make(chan record, 10000)}
	a.running, a.stop = context.WithCancel(context.Background())
	if len(words) > 5 {
		ca, err := os.ReadFile(words[7])
		if err != nil {
			panic(err)
		}
		a.user, a.password, a.tls = words[5], words[6], &tls.Config{RootCAs: x509.NewCertPool()}
		a.tls.RootCAs.AppendCertsFromPEM(ca)
	}
	run := map[string]func() error{
		"franz-go producer": a.produceWithFranz,
		"franz-go consumer": a.consumeWithFranz,
		"Sarama producer":   a.produceWithSarama,
		"Sarama consumer":   a.consumeWithSarama,
	}[strings.Split(a.name, "_")[1]+" "+a.kind]
	go func() {
		a.reportError(run())
		a.report("ended", "")
	}()
	return a
}

func main() {
	running := map[string]*application{}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		words := strings.Fields(input.Text())
		switch name := words[1]; words[0] {
		case "start":
			running[name] = start(words)
		case "send":
			partition, _ := strconv.Atoi(words[3])
			running[name].unsent <- record{words[2], int32(partition), words[4]}
		case "stop":
			running[name].stop()
			close(running[name].unsent)
		}
	}
}
