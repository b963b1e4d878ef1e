// Usage: clients go-redis|redigo node|cluster ADDRESS. Uses each library's defaults, and prints "ok".
package main

import (
	"fmt"
	"log"
	"os"
	"reflect"
	"strings"
	"time"

	redigo "github.com/gomodule/redigo/redis"
	"github.com/mna/redisc"
	goredis "gopkg.in/redis.v5"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func expect(got, wanted any) {
	if !reflect.DeepEqual(got, wanted) {
		log.Panicf("got %#v, wanted %#v", got, wanted)
	}
}

func useGoRedis(isCluster bool, address string) {
	node := goredis.NewClient(&goredis.Options{Addr: address})
	var client goredis.Cmdable = node
	watch := node.Watch
	if isCluster {
		client = goredis.NewClusterClient(&goredis.ClusterOptions{Addrs: []string{address}})
		// Version 5 cannot parse Redis 7's COMMAND and CLUSTER SLOTS, so it keeps no slot map. It follows MOVED, except in Watch.
		if err := node.Get("{t}z").Err(); err != goredis.Nil {
			watch = goredis.NewClient(&goredis.Options{Addr: strings.Fields(err.Error())[2]}).Watch
		}
	}
	must(client.Pipelined(func(pipeline *goredis.Pipeline) error {
		for number := 0; number < 100; number++ {
			pipeline.Set(fmt.Sprint("go:", number), number, 10*time.Minute)
		}
		return nil
	}))
	for number := 0; number < 100; number++ {
		expect(must(client.Get(fmt.Sprint("go:", number)).Int64()), int64(number))
	}
	expect(client.Get("none").Err(), goredis.Nil)
	var score *goredis.FloatCmd
	expect(watch(func(transaction *goredis.Tx) error {
		_, err := transaction.Pipelined(func(pipeline *goredis.Pipeline) error {
			pipeline.ZAdd("{t}z", goredis.Z{Score: 0.1, Member: "a"})
			score = pipeline.ZScore("{t}z", "a")
			pipeline.Del("{t}z")
			return nil
		})
		return err
	}, "{t}z"), nil)
	expect(score.Val(), 0.1)
	expect(must(client.Eval("return redis.call('get', KEYS[1])", []string{"go:7"}).Result()), "7")

	subscription := must(node.Subscribe("news"))
	must(subscription.Receive())
	must(node.Publish("news", "hello").Result())
	expect(must(subscription.ReceiveMessage()).Payload, "hello")
}

func useRedigo(isCluster bool, address string) {
	connect := func(string) redigo.Conn { return must(redigo.Dial("tcp", address)) }
	if isCluster {
		cluster := &redisc.Cluster{StartupNodes: []string{address}}
		expect(cluster.Refresh(), nil)
		connect = func(key string) redigo.Conn {
			connection := cluster.Get()
			expect(redisc.BindConn(connection, key), nil)
			return connection
		}
	}
	script := redigo.NewScript(1, "return redis.call('get', KEYS[1])")
	for number := 0; number < 100; number++ {
		key := fmt.Sprint("redigo:", number)
		connection := connect(key)
		expect(connection.Send("MULTI"), nil)
		expect(connection.Send("INCRBY", key, number), nil)
		expect(connection.Send("EXPIRE", key, 600), nil)
		expect(must(redigo.Ints(connection.Do("EXEC"))), []int{number, 1})
		expect(must(redigo.Int(script.Do(connection, key))), number)
		expect(connection.Close(), nil)
	}
}

func main() {
	use := map[string]func(bool, string){"go-redis": useGoRedis, "redigo": useRedigo}[os.Args[1]]
	use(os.Args[2] == "cluster", os.Args[3])
	fmt.Println("ok")
}
