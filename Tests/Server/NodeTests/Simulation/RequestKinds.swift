/// One form of request for each way that a request takes through the cores. `a`, `b` and `c` stand for strings, `l` and `m` for lists,
/// `s` and `t` for sets, and `n` for a number.
enum RequestKinds {
    /// They leave at once, whatever is in flight on other keys.
    static let flowing = [
        "GET a", "SET a n", "INCR a", "DEL a", "RPUSH l n", "SADD s n", "MGET a b", "EXISTS a b c",
        "TOUCH a b",
        "MSET a n b n", "DEL a b", "UNLINK a b c", "RENAME a b", "LMOVE l m LEFT RIGHT", "SINTERCARD 2 s t",
        "MSETNX a n b n c n", "PUBLISH news n", "PING", "SELECT 0", "MULTI; INCR a; EXEC",
        "MULTI; INCR a; SET b n; RPUSH l n; EXEC", "MULTI; MSET a n b n; MGET a b c; DEL b c; EXEC",
        "EVAL return(redis.call('incr',KEYS[1])) 1 a", "MULTI; SET a n; MSET a n b n; EXEC",
    ]

    /// They make the connection wait, for the reason given.
    static let waiting = [
        "BLPOP l m 0.01": "whether it blocks decides whether the next request may run",
        "MULTI; RENAME a b; EXEC": "data flows between cores inside a transaction",
        "MULTI; SET a n; PUBLISH news n; EXEC": "the connection's core runs one of the commands",
        "WATCH a b; MULTI; SET a n; SET b n; EXEC": "no read may overtake a watch",
        "EVAL return(redis.call('mget',KEYS[1],KEYS[2])) 2 a b": "the script needs whole shards",
        "EVAL return(redis.call('publish','news',1)) 1 a": "the script's messages keep their place",
        "RENAME a b; DBSIZE": "it concerns every key, so it waits for the client's steps",
        "SCAN 0 MATCH none COUNT 1000": "it asks one shard after the other",
        "CLIENT TRACKINGINFO": "it shows what the earlier requests have left",
    ]

    /// - Parameter key: the name for a letter.
    static func requests(_ kind: String, number: Int, key: (String) -> String) -> [[String]] {
        kind.split(separator: "; ").map { request in
            request.split(separator: " ").map { word in
                word == "n"
                    ? "\(number)"
                    : word.count == 1 && word.first?.isLetter == true ? key(String(word)) : String(word)
            }
        }
    }
}
