import Testing

@testable import CommandSpecs
@testable import Commands

/// The table says what redis-server 7.0.15 answers in COMMAND INFO, with the changes of 7.2, command by command:
/// name, arity, flags, first key, last key, step, categories, tips.
@Suite struct RedisFactTests {
    static let captured = """
        acl -2 - 0 0 0 slow -
        acl|cat -2 noscript,loading,stale 0 0 0 slow -
        acl|deluser -3 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous request_policy:all_nodes,response_policy:all_succeeded
        acl|dryrun -4 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous -
        acl|genpass -2 noscript,loading,stale 0 0 0 slow -
        acl|getuser 3 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous -
        acl|help 2 loading,stale 0 0 0 slow -
        acl|list 2 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous -
        acl|load 2 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous -
        acl|log -2 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous -
        acl|save 2 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous request_policy:all_nodes,response_policy:all_succeeded
        acl|setuser -3 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous request_policy:all_nodes,response_policy:all_succeeded
        acl|users 2 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous -
        acl|whoami 2 noscript,loading,stale 0 0 0 slow -
        append 3 write,denyoom,fast 1 1 1 write,string,fast -
        asking 1 fast 0 0 0 fast,connection -
        auth -2 noscript,loading,stale,fast,no_auth,allow_busy 0 0 0 fast,connection -
        bgrewriteaof 1 admin,noscript,no_async_loading 0 0 0 admin,slow,dangerous -
        bgsave -1 admin,noscript,no_async_loading 0 0 0 admin,slow,dangerous -
        bitcount -2 readonly 1 1 1 read,bitmap,slow -
        bitfield -2 write,denyoom 1 1 1 write,bitmap,slow -
        bitfield_ro -2 readonly,fast 1 1 1 read,bitmap,fast -
        bitop -4 write,denyoom 2 -1 1 write,bitmap,slow -
        bitpos -3 readonly 1 1 1 read,bitmap,slow -
        blmove 6 write,denyoom,blocking 1 2 1 write,list,slow,blocking -
        blmpop -5 write,blocking,movablekeys 0 0 0 write,list,slow,blocking -
        blpop -3 write,blocking 1 -2 1 write,list,slow,blocking -
        brpop -3 write,blocking 1 -2 1 write,list,slow,blocking -
        brpoplpush 4 write,denyoom,blocking 1 2 1 write,list,slow,blocking -
        bzmpop -5 write,blocking,movablekeys 0 0 0 write,sortedset,slow,blocking -
        bzpopmax -3 write,blocking,fast 1 -2 1 write,sortedset,fast,blocking -
        bzpopmin -3 write,blocking,fast 1 -2 1 write,sortedset,fast,blocking -
        client -2 - 0 0 0 slow -
        client|caching 3 noscript,loading,stale 0 0 0 slow,connection -
        client|getname 2 noscript,loading,stale 0 0 0 slow,connection -
        client|getredir 2 noscript,loading,stale 0 0 0 slow,connection -
        client|help 2 loading,stale 0 0 0 slow,connection -
        client|id 2 noscript,loading,stale 0 0 0 slow,connection -
        client|info 2 noscript,loading,stale 0 0 0 slow,connection nondeterministic_output
        client|kill -3 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous,connection -
        client|list -2 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous,connection nondeterministic_output
        client|no-evict 3 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous,connection -
        client|pause -3 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous,connection -
        client|reply 3 noscript,loading,stale 0 0 0 slow,connection -
        client|setname 3 noscript,loading,stale 0 0 0 slow,connection request_policy:all_nodes,response_policy:all_succeeded
        client|tracking -3 noscript,loading,stale 0 0 0 slow,connection -
        client|trackinginfo 2 noscript,loading,stale 0 0 0 slow,connection -
        client|unblock -3 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous,connection -
        client|unpause 2 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous,connection -
        cluster -2 - 0 0 0 slow -
        cluster|addslots -3 admin,stale,no_async_loading 0 0 0 admin,slow,dangerous -
        cluster|addslotsrange -4 admin,stale,no_async_loading 0 0 0 admin,slow,dangerous -
        cluster|bumpepoch 2 admin,stale,no_async_loading 0 0 0 admin,slow,dangerous nondeterministic_output
        cluster|count-failure-reports 3 admin,stale 0 0 0 admin,slow,dangerous nondeterministic_output
        cluster|countkeysinslot 3 stale 0 0 0 slow -
        cluster|delslots -3 admin,stale,no_async_loading 0 0 0 admin,slow,dangerous -
        cluster|delslotsrange -4 admin,stale,no_async_loading 0 0 0 admin,slow,dangerous -
        cluster|failover -2 admin,stale,no_async_loading 0 0 0 admin,slow,dangerous -
        cluster|flushslots 2 admin,stale,no_async_loading 0 0 0 admin,slow,dangerous -
        cluster|forget 3 admin,stale,no_async_loading 0 0 0 admin,slow,dangerous -
        cluster|getkeysinslot 4 stale 0 0 0 slow nondeterministic_output
        cluster|help 2 loading,stale 0 0 0 slow -
        cluster|info 2 stale 0 0 0 slow nondeterministic_output
        cluster|keyslot 3 stale 0 0 0 slow -
        cluster|links 2 stale 0 0 0 slow nondeterministic_output
        cluster|meet -4 admin,stale,no_async_loading 0 0 0 admin,slow,dangerous -
        cluster|myid 2 stale 0 0 0 slow -
        cluster|nodes 2 stale 0 0 0 slow nondeterministic_output
        cluster|replicas 3 admin,stale 0 0 0 admin,slow,dangerous nondeterministic_output
        cluster|replicate -3 admin,stale,no_async_loading 0 0 0 admin,slow,dangerous -
        cluster|reset -2 admin,noscript,stale 0 0 0 admin,slow,dangerous -
        cluster|saveconfig 2 admin,stale,no_async_loading 0 0 0 admin,slow,dangerous -
        cluster|set-config-epoch 3 admin,stale,no_async_loading 0 0 0 admin,slow,dangerous -
        cluster|setslot -4 admin,stale,no_async_loading 0 0 0 admin,slow,dangerous -
        cluster|shards 2 stale 0 0 0 slow nondeterministic_output
        cluster|slaves 3 admin,stale 0 0 0 admin,slow,dangerous nondeterministic_output
        cluster|slots 2 stale 0 0 0 slow nondeterministic_output
        command -1 loading,stale 0 0 0 slow,connection nondeterministic_output_order
        command|count 2 loading,stale 0 0 0 slow,connection -
        command|docs -2 loading,stale 0 0 0 slow,connection nondeterministic_output_order
        command|getkeys -3 loading,stale 0 0 0 slow,connection -
        command|getkeysandflags -3 loading,stale 0 0 0 slow,connection -
        command|help 2 loading,stale 0 0 0 slow,connection -
        command|info -2 loading,stale 0 0 0 slow,connection nondeterministic_output_order
        command|list -2 loading,stale 0 0 0 slow,connection nondeterministic_output_order
        config -2 - 0 0 0 slow -
        config|get -3 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous -
        config|help 2 loading,stale 0 0 0 slow -
        config|resetstat 2 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous request_policy:all_nodes,response_policy:all_succeeded
        config|rewrite 2 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous request_policy:all_nodes,response_policy:all_succeeded
        config|set -4 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous request_policy:all_nodes,response_policy:all_succeeded
        copy -3 write,denyoom 1 2 1 keyspace,write,slow -
        dbsize 1 readonly,fast 0 0 0 keyspace,read,fast request_policy:all_shards,response_policy:agg_sum
        debug -2 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous -
        decr 2 write,denyoom,fast 1 1 1 write,string,fast -
        decrby 3 write,denyoom,fast 1 1 1 write,string,fast -
        del -2 write 1 -1 1 keyspace,write,slow request_policy:multi_shard,response_policy:agg_sum
        discard 1 noscript,loading,stale,fast,allow_busy 0 0 0 fast,transaction -
        dump 2 readonly 1 1 1 keyspace,read,slow nondeterministic_output
        echo 2 loading,stale,fast 0 0 0 fast,connection -
        eval -3 noscript,stale,skip_monitor,no_mandatory_keys,movablekeys 0 0 0 slow,scripting -
        eval_ro -3 readonly,noscript,stale,skip_monitor,no_mandatory_keys,movablekeys 0 0 0 slow,scripting -
        evalsha -3 noscript,stale,skip_monitor,no_mandatory_keys,movablekeys 0 0 0 slow,scripting -
        evalsha_ro -3 readonly,noscript,stale,skip_monitor,no_mandatory_keys,movablekeys 0 0 0 slow,scripting -
        exec 1 noscript,loading,stale,skip_slowlog 0 0 0 slow,transaction -
        exists -2 readonly,fast 1 -1 1 keyspace,read,fast request_policy:multi_shard,response_policy:agg_sum
        expire -3 write,fast 1 1 1 keyspace,write,fast -
        expireat -3 write,fast 1 1 1 keyspace,write,fast -
        expiretime 2 readonly,fast 1 1 1 keyspace,read,fast -
        failover -1 admin,noscript,stale 0 0 0 admin,slow,dangerous -
        fcall -3 noscript,stale,skip_monitor,no_mandatory_keys,movablekeys 0 0 0 slow,scripting -
        fcall_ro -3 readonly,noscript,stale,skip_monitor,no_mandatory_keys,movablekeys 0 0 0 slow,scripting -
        flushall -1 write 0 0 0 keyspace,write,slow,dangerous request_policy:all_shards,response_policy:all_succeeded
        flushdb -1 write 0 0 0 keyspace,write,slow,dangerous request_policy:all_shards,response_policy:all_succeeded
        function -2 - 0 0 0 slow -
        function|delete 3 write,noscript 0 0 0 write,slow,scripting request_policy:all_shards,response_policy:all_succeeded
        function|dump 2 noscript 0 0 0 slow,scripting -
        function|flush -2 write,noscript 0 0 0 write,slow,scripting request_policy:all_shards,response_policy:all_succeeded
        function|help 2 loading,stale 0 0 0 slow,scripting -
        function|kill 2 noscript,allow_busy 0 0 0 slow,scripting request_policy:all_shards,response_policy:one_succeeded
        function|list -2 noscript 0 0 0 slow,scripting nondeterministic_output_order
        function|load -3 write,denyoom,noscript 0 0 0 write,slow,scripting request_policy:all_shards,response_policy:all_succeeded
        function|restore -3 write,denyoom,noscript 0 0 0 write,slow,scripting request_policy:all_shards,response_policy:all_succeeded
        function|stats 2 noscript,allow_busy 0 0 0 slow,scripting nondeterministic_output,request_policy:all_shards,response_policy:special
        geoadd -5 write,denyoom 1 1 1 write,geo,slow -
        geodist -4 readonly 1 1 1 read,geo,slow -
        geohash -2 readonly 1 1 1 read,geo,slow -
        geopos -2 readonly 1 1 1 read,geo,slow -
        georadius -6 write,denyoom,movablekeys 1 1 1 write,geo,slow -
        georadius_ro -6 readonly 1 1 1 read,geo,slow -
        georadiusbymember -5 write,denyoom,movablekeys 1 1 1 write,geo,slow -
        georadiusbymember_ro -5 readonly 1 1 1 read,geo,slow -
        geosearch -7 readonly 1 1 1 read,geo,slow -
        geosearchstore -8 write,denyoom 1 2 1 write,geo,slow -
        get 2 readonly,fast 1 1 1 read,string,fast -
        getbit 3 readonly,fast 1 1 1 read,bitmap,fast -
        getdel 2 write,fast 1 1 1 write,string,fast -
        getex -2 write,fast 1 1 1 write,string,fast -
        getrange 4 readonly 1 1 1 read,string,slow -
        getset 3 write,denyoom,fast 1 1 1 write,string,fast -
        hdel -3 write,fast 1 1 1 write,hash,fast -
        hello -1 noscript,loading,stale,fast,no_auth,allow_busy 0 0 0 fast,connection -
        hexists 3 readonly,fast 1 1 1 read,hash,fast -
        hget 3 readonly,fast 1 1 1 read,hash,fast -
        hgetall 2 readonly 1 1 1 read,hash,slow nondeterministic_output_order
        hincrby 4 write,denyoom,fast 1 1 1 write,hash,fast -
        hincrbyfloat 4 write,denyoom,fast 1 1 1 write,hash,fast -
        hkeys 2 readonly 1 1 1 read,hash,slow nondeterministic_output_order
        hlen 2 readonly,fast 1 1 1 read,hash,fast -
        hmget -3 readonly,fast 1 1 1 read,hash,fast -
        hmset -4 write,denyoom,fast 1 1 1 write,hash,fast -
        hrandfield -2 readonly 1 1 1 read,hash,slow nondeterministic_output
        hscan -3 readonly 1 1 1 read,hash,slow nondeterministic_output
        hset -4 write,denyoom,fast 1 1 1 write,hash,fast -
        hsetnx 4 write,denyoom,fast 1 1 1 write,hash,fast -
        hstrlen 3 readonly,fast 1 1 1 read,hash,fast -
        hvals 2 readonly 1 1 1 read,hash,slow nondeterministic_output_order
        incr 2 write,denyoom,fast 1 1 1 write,string,fast -
        incrby 3 write,denyoom,fast 1 1 1 write,string,fast -
        incrbyfloat 3 write,denyoom,fast 1 1 1 write,string,fast -
        info -1 loading,stale 0 0 0 slow,dangerous nondeterministic_output,request_policy:all_shards,response_policy:special
        keys 2 readonly 0 0 0 keyspace,read,slow,dangerous request_policy:all_shards,nondeterministic_output_order
        lastsave 1 loading,stale,fast 0 0 0 admin,fast,dangerous nondeterministic_output
        latency -2 - 0 0 0 slow -
        latency|doctor 2 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous nondeterministic_output,request_policy:all_nodes,response_policy:special
        latency|graph 3 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous nondeterministic_output,request_policy:all_nodes,response_policy:special
        latency|help 2 loading,stale 0 0 0 slow -
        latency|histogram -2 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous nondeterministic_output,request_policy:all_nodes,response_policy:special
        latency|history 3 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous nondeterministic_output,request_policy:all_nodes,response_policy:special
        latency|latest 2 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous nondeterministic_output,request_policy:all_nodes,response_policy:special
        latency|reset -2 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous request_policy:all_nodes,response_policy:agg_sum
        lcs -3 readonly 1 2 1 read,string,slow -
        lindex 3 readonly 1 1 1 read,list,slow -
        linsert 5 write,denyoom 1 1 1 write,list,slow -
        llen 2 readonly,fast 1 1 1 read,list,fast -
        lmove 5 write,denyoom 1 2 1 write,list,slow -
        lmpop -4 write,movablekeys 0 0 0 write,list,slow -
        lolwut -1 readonly,fast 0 0 0 read,fast -
        lpop -2 write,fast 1 1 1 write,list,fast -
        lpos -3 readonly 1 1 1 read,list,slow -
        lpush -3 write,denyoom,fast 1 1 1 write,list,fast -
        lpushx -3 write,denyoom,fast 1 1 1 write,list,fast -
        lrange 4 readonly 1 1 1 read,list,slow -
        lrem 4 write 1 1 1 write,list,slow -
        lset 4 write,denyoom 1 1 1 write,list,slow -
        ltrim 4 write 1 1 1 write,list,slow -
        memory -2 - 0 0 0 slow -
        memory|doctor 2 - 0 0 0 slow nondeterministic_output,request_policy:all_shards,response_policy:special
        memory|help 2 loading,stale 0 0 0 slow -
        memory|purge 2 - 0 0 0 slow request_policy:all_shards,response_policy:all_succeeded
        memory|stats 2 - 0 0 0 slow nondeterministic_output,request_policy:all_shards,response_policy:special
        memory|usage -3 readonly 2 2 1 read,slow -
        mget -2 readonly,fast 1 -1 1 read,string,fast request_policy:multi_shard
        migrate -6 write,movablekeys 3 3 1 keyspace,write,slow,dangerous nondeterministic_output
        monitor 1 admin,noscript,loading,stale 0 0 0 admin,slow,dangerous -
        move 3 write,fast 1 1 1 keyspace,write,fast -
        mset -3 write,denyoom 1 -1 2 write,string,slow request_policy:multi_shard,response_policy:all_succeeded
        msetnx -3 write,denyoom 1 -1 2 write,string,slow -
        multi 1 noscript,loading,stale,fast,allow_busy 0 0 0 fast,transaction -
        object -2 - 0 0 0 slow -
        object|encoding 3 readonly 2 2 1 keyspace,read,slow nondeterministic_output
        object|freq 3 readonly 2 2 1 keyspace,read,slow nondeterministic_output
        object|help 2 loading,stale 0 0 0 keyspace,slow -
        object|idletime 3 readonly 2 2 1 keyspace,read,slow nondeterministic_output
        object|refcount 3 readonly 2 2 1 keyspace,read,slow nondeterministic_output
        persist 2 write,fast 1 1 1 keyspace,write,fast -
        pexpire -3 write,fast 1 1 1 keyspace,write,fast -
        pexpireat -3 write,fast 1 1 1 keyspace,write,fast -
        pexpiretime 2 readonly,fast 1 1 1 keyspace,read,fast -
        pfadd -2 write,denyoom,fast 1 1 1 write,hyperloglog,fast -
        pfcount -2 readonly 1 -1 1 read,hyperloglog,slow -
        pfmerge -2 write,denyoom 1 -1 1 write,hyperloglog,slow -
        ping -1 fast 0 0 0 fast,connection request_policy:all_shards,response_policy:all_succeeded
        psetex 4 write,denyoom 1 1 1 write,string,slow -
        psubscribe -2 pubsub,noscript,loading,stale 0 0 0 pubsub,slow -
        psync -3 admin,noscript,no_async_loading,no_multi 0 0 0 admin,slow,dangerous -
        pttl 2 readonly,fast 1 1 1 keyspace,read,fast nondeterministic_output
        publish 3 pubsub,loading,stale,fast 0 0 0 pubsub,fast -
        pubsub -2 - 0 0 0 slow -
        pubsub|channels -2 pubsub,loading,stale 0 0 0 pubsub,slow -
        pubsub|help 2 loading,stale 0 0 0 slow -
        pubsub|numpat 2 pubsub,loading,stale 0 0 0 pubsub,slow -
        pubsub|numsub -2 pubsub,loading,stale 0 0 0 pubsub,slow -
        pubsub|shardchannels -2 pubsub,loading,stale 0 0 0 pubsub,slow -
        pubsub|shardnumsub -2 pubsub,loading,stale 0 0 0 pubsub,slow -
        punsubscribe -1 pubsub,noscript,loading,stale 0 0 0 pubsub,slow -
        quit -1 noscript,loading,stale,fast,no_auth,allow_busy 0 0 0 fast,connection -
        randomkey 1 readonly 0 0 0 keyspace,read,slow request_policy:all_shards,response_policy:special,nondeterministic_output
        readonly 1 loading,stale,fast 0 0 0 fast,connection -
        readwrite 1 loading,stale,fast 0 0 0 fast,connection -
        rename 3 write 1 2 1 keyspace,write,slow -
        renamenx 3 write,fast 1 2 1 keyspace,write,fast -
        replconf -1 admin,noscript,loading,stale,allow_busy 0 0 0 admin,slow,dangerous -
        replicaof 3 admin,noscript,stale,no_async_loading 0 0 0 admin,slow,dangerous -
        reset 1 noscript,loading,stale,fast,no_auth,allow_busy 0 0 0 fast,connection -
        restore -4 write,denyoom 1 1 1 keyspace,write,slow,dangerous -
        restore-asking -4 write,denyoom,asking 1 1 1 keyspace,write,slow,dangerous -
        role 1 noscript,loading,stale,fast 0 0 0 admin,fast,dangerous -
        rpop -2 write,fast 1 1 1 write,list,fast -
        rpoplpush 3 write,denyoom 1 2 1 write,list,slow -
        rpush -3 write,denyoom,fast 1 1 1 write,list,fast -
        rpushx -3 write,denyoom,fast 1 1 1 write,list,fast -
        sadd -3 write,denyoom,fast 1 1 1 write,set,fast -
        save 1 admin,noscript,no_async_loading,no_multi 0 0 0 admin,slow,dangerous -
        scan -2 readonly 0 0 0 keyspace,read,slow nondeterministic_output,request_policy:special,response_policy:special
        scard 2 readonly,fast 1 1 1 read,set,fast -
        script -2 - 0 0 0 slow -
        script|exists -3 noscript 0 0 0 slow,scripting request_policy:all_shards,response_policy:agg_logical_and
        script|flush -2 noscript 0 0 0 slow,scripting request_policy:all_nodes,response_policy:all_succeeded
        script|help 2 loading,stale 0 0 0 slow,scripting -
        script|kill 2 noscript,allow_busy 0 0 0 slow,scripting request_policy:all_shards,response_policy:one_succeeded
        script|load 3 noscript,stale 0 0 0 slow,scripting request_policy:all_nodes,response_policy:all_succeeded
        sdiff -2 readonly 1 -1 1 read,set,slow nondeterministic_output_order
        sdiffstore -3 write,denyoom 1 -1 1 write,set,slow -
        select 2 loading,stale,fast 0 0 0 fast,connection -
        set -3 write,denyoom 1 1 1 write,string,slow -
        setbit 4 write,denyoom 1 1 1 write,bitmap,slow -
        setex 4 write,denyoom 1 1 1 write,string,slow -
        setnx 3 write,denyoom,fast 1 1 1 write,string,fast -
        setrange 4 write,denyoom 1 1 1 write,string,slow -
        shutdown -1 admin,noscript,loading,stale,no_multi,allow_busy 0 0 0 admin,slow,dangerous -
        sinter -2 readonly 1 -1 1 read,set,slow nondeterministic_output_order
        sintercard -3 readonly,movablekeys 0 0 0 read,set,slow -
        sinterstore -3 write,denyoom 1 -1 1 write,set,slow -
        sismember 3 readonly,fast 1 1 1 read,set,fast -
        slaveof 3 admin,noscript,stale,no_async_loading 0 0 0 admin,slow,dangerous -
        slowlog -2 - 0 0 0 slow -
        slowlog|get -2 admin,loading,stale 0 0 0 admin,slow,dangerous request_policy:all_nodes,nondeterministic_output
        slowlog|help 2 loading,stale 0 0 0 slow -
        slowlog|len 2 admin,loading,stale 0 0 0 admin,slow,dangerous request_policy:all_nodes,response_policy:agg_sum,nondeterministic_output
        slowlog|reset 2 admin,loading,stale 0 0 0 admin,slow,dangerous request_policy:all_nodes,response_policy:all_succeeded
        smembers 2 readonly 1 1 1 read,set,slow nondeterministic_output_order
        smismember -3 readonly,fast 1 1 1 read,set,fast -
        smove 4 write,fast 1 2 1 write,set,fast -
        sort -2 write,denyoom,movablekeys 1 1 1 write,set,sortedset,list,slow,dangerous -
        sort_ro -2 readonly,movablekeys 1 1 1 read,set,sortedset,list,slow,dangerous -
        spop -2 write,fast 1 1 1 write,set,fast nondeterministic_output
        spublish 3 pubsub,loading,stale,fast 1 1 1 pubsub,fast -
        srandmember -2 readonly 1 1 1 read,set,slow nondeterministic_output
        srem -3 write,fast 1 1 1 write,set,fast -
        sscan -3 readonly 1 1 1 read,set,slow nondeterministic_output
        ssubscribe -2 pubsub,noscript,loading,stale 1 -1 1 pubsub,slow -
        strlen 2 readonly,fast 1 1 1 read,string,fast -
        subscribe -2 pubsub,noscript,loading,stale 0 0 0 pubsub,slow -
        substr 4 readonly 1 1 1 read,string,slow -
        sunion -2 readonly 1 -1 1 read,set,slow nondeterministic_output_order
        sunionstore -3 write,denyoom 1 -1 1 write,set,slow -
        sunsubscribe -1 pubsub,noscript,loading,stale 1 -1 1 pubsub,slow -
        swapdb 3 write,fast 0 0 0 keyspace,write,fast,dangerous -
        sync 1 admin,noscript,no_async_loading,no_multi 0 0 0 admin,slow,dangerous -
        time 1 loading,stale,fast 0 0 0 fast nondeterministic_output
        touch -2 readonly,fast 1 -1 1 keyspace,read,fast request_policy:multi_shard,response_policy:agg_sum
        ttl 2 readonly,fast 1 1 1 keyspace,read,fast nondeterministic_output
        type 2 readonly,fast 1 1 1 keyspace,read,fast -
        unlink -2 write,fast 1 -1 1 keyspace,write,fast request_policy:multi_shard,response_policy:agg_sum
        unsubscribe -1 pubsub,noscript,loading,stale 0 0 0 pubsub,slow -
        unwatch 1 noscript,loading,stale,fast,allow_busy 0 0 0 fast,transaction -
        wait 3 - 0 0 0 slow,blocking,connection request_policy:all_shards,response_policy:agg_min
        watch -2 noscript,loading,stale,fast,allow_busy 1 -1 1 fast,transaction -
        xack -4 write,fast 1 1 1 write,stream,fast -
        xadd -5 write,denyoom,fast 1 1 1 write,stream,fast nondeterministic_output
        xautoclaim -6 write,fast 1 1 1 write,stream,fast nondeterministic_output
        xclaim -6 write,fast 1 1 1 write,stream,fast nondeterministic_output
        xdel -3 write,fast 1 1 1 write,stream,fast -
        xgroup -2 - 0 0 0 slow -
        xgroup|create -5 write,denyoom 2 2 1 write,stream,slow -
        xgroup|createconsumer 5 write,denyoom 2 2 1 write,stream,slow -
        xgroup|delconsumer 5 write 2 2 1 write,stream,slow -
        xgroup|destroy 4 write 2 2 1 write,stream,slow -
        xgroup|help 2 loading,stale 0 0 0 stream,slow -
        xgroup|setid -5 write 2 2 1 write,stream,slow -
        xinfo -2 - 0 0 0 slow -
        xinfo|consumers 4 readonly 2 2 1 read,stream,slow nondeterministic_output
        xinfo|groups 3 readonly 2 2 1 read,stream,slow -
        xinfo|help 2 loading,stale 0 0 0 stream,slow -
        xinfo|stream -3 readonly 2 2 1 read,stream,slow -
        xlen 2 readonly,fast 1 1 1 read,stream,fast -
        xpending -3 readonly 1 1 1 read,stream,slow nondeterministic_output
        xrange -4 readonly 1 1 1 read,stream,slow -
        xread -4 readonly,blocking,movablekeys 0 0 0 read,stream,slow,blocking -
        xreadgroup -7 write,blocking,movablekeys 0 0 0 write,stream,slow,blocking -
        xrevrange -4 readonly 1 1 1 read,stream,slow -
        xsetid -3 write,denyoom,fast 1 1 1 write,stream,fast -
        xtrim -4 write 1 1 1 write,stream,slow nondeterministic_output
        zadd -4 write,denyoom,fast 1 1 1 write,sortedset,fast -
        zcard 2 readonly,fast 1 1 1 read,sortedset,fast -
        zcount 4 readonly,fast 1 1 1 read,sortedset,fast -
        zdiff -3 readonly,movablekeys 0 0 0 read,sortedset,slow -
        zdiffstore -4 write,denyoom,movablekeys 1 1 1 write,sortedset,slow -
        zincrby 4 write,denyoom,fast 1 1 1 write,sortedset,fast -
        zinter -3 readonly,movablekeys 0 0 0 read,sortedset,slow -
        zintercard -3 readonly,movablekeys 0 0 0 read,sortedset,slow -
        zinterstore -4 write,denyoom,movablekeys 1 1 1 write,sortedset,slow -
        zlexcount 4 readonly,fast 1 1 1 read,sortedset,fast -
        zmpop -4 write,movablekeys 0 0 0 write,sortedset,slow -
        zmscore -3 readonly,fast 1 1 1 read,sortedset,fast -
        zpopmax -2 write,fast 1 1 1 write,sortedset,fast -
        zpopmin -2 write,fast 1 1 1 write,sortedset,fast -
        zrandmember -2 readonly 1 1 1 read,sortedset,slow nondeterministic_output
        zrange -4 readonly 1 1 1 read,sortedset,slow -
        zrangebylex -4 readonly 1 1 1 read,sortedset,slow -
        zrangebyscore -4 readonly 1 1 1 read,sortedset,slow -
        zrangestore -5 write,denyoom 1 2 1 write,sortedset,slow -
        zrank -3 readonly,fast 1 1 1 read,sortedset,fast -
        zrem -3 write,fast 1 1 1 write,sortedset,fast -
        zremrangebylex 4 write 1 1 1 write,sortedset,slow -
        zremrangebyrank 4 write 1 1 1 write,sortedset,slow -
        zremrangebyscore 4 write 1 1 1 write,sortedset,slow -
        zrevrange -4 readonly 1 1 1 read,sortedset,slow -
        zrevrangebylex -4 readonly 1 1 1 read,sortedset,slow -
        zrevrangebyscore -4 readonly 1 1 1 read,sortedset,slow -
        zrevrank -3 readonly,fast 1 1 1 read,sortedset,fast -
        zscan -3 readonly 1 1 1 read,sortedset,slow nondeterministic_output
        zscore 3 readonly,fast 1 1 1 read,sortedset,fast -
        zunion -3 readonly,movablekeys 0 0 0 read,sortedset,slow -
        zunionstore -4 write,denyoom,movablekeys 1 1 1 write,sortedset,slow -
        """

    /// Ours: unknown to that server.
    static let own: Set<String> = [
        "cas", "gets", "client|setinfo", "client|no-touch", "waitaof", "cluster|migrateslots",
        "cluster|getslotmigrations", "cluster|cancelslotmigrations", "cluster|syncslots",
        "delex", "delifeq", "digest", "msetex", "hgetdel", "hgetex", "hsetex", "xackdel", "xdelex", "xnack",
        "trimslots", "increx", "xcfgset", "xidmprecord", "script|show",
        "mcread", "mcalter", "mcstore",
        "mcflush", "mcstats", "lease.get", "lease.set", "lease.extend", "lease.release", "lease.void",
        "hotkeys", "tag.set",
        "tag.invalidate", "tag.invalidateprefix", "tag.apply", "hexpire", "hexpireat",
        "hexpiretime", "hpersist", "hpexpire", "hpexpireat", "hpexpiretime", "hpttl", "httl", "region",
        "region.apply", "region.merge", "restore.piece", "region|activate", "region|hello", "region|help",
        "client|capa", "client|import-source", "cluster|flushslot", "cluster|myshardid", "cluster|slot-stats",
        "clusterscan", "memory|curve", "memory|sample",
        "commandlog", "commandlog|get", "commandlog|help", "commandlog|len", "commandlog|reset",
        "hotkeys|count", "hotkeys|get",
        "hotkeys|help", "hotkeys|reset", "hotkeys|start", "hotkeys|stop", "module", "module|help",
        "module|list",
    ]

    @Test func tableAgreesWithTheServer() {
        let specs = CommandTable.specs + CommandTable.subcommandSpecs
        let ours = specs.filter { !Self.own.contains($0.name) }.map(facts).sorted()
        let theirs = Self.captured.split(separator: "\n").map(String.init).sorted()
        #expect(ours.count == theirs.count)
        for (ours, theirs) in zip(ours, theirs) { #expect(ours == theirs) }
    }

    private func facts(_ spec: CommandSpec) -> String {
        func list(_ words: [String]) -> String { words.isEmpty ? "-" : words.joined(separator: ",") }
        let flags = CommandFlags.names.filter { spec.flags.contains($0.0) }.map { "\($0.1)" }
        let categories = CommandCategories.names.filter { spec.categories.contains($0.category) }
        let keys = spec.keyRange
        return [
            spec.name, "\(spec.arity)", list(flags), "\(keys.first) \(keys.last) \(keys.step)",
            list(categories.map { "\($0.name)" }), list(spec.tips.map { "\($0)" }),
        ].joined(separator: " ")
    }
}
