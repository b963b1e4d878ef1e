# Usage: rails_app.rb STORE LOCATION DATABASE KEY THREADS. An ordinary Rails cache, read by many threads.
require "active_support"
require "active_support/cache"
require "net/http"

store, location, database, key, threads = ARGV
# A connection for each thread, as Rails advises. The tests' queries outlast the default time-outs of a second.
options = { pool_size: threads.to_i }
cache =
  if store == "redis"
    ActiveSupport::Cache.lookup_store(:redis_cache_store, url: location, timeout: 120, read_timeout: 120, **options)
  else
    ActiveSupport::Cache.lookup_store(:mem_cache_store, location, socket_timeout: 120, **options)
  end
# The store builds its pool at the first use, which is not thread-safe.
cache.exist?("boot")
pages = Array.new(threads.to_i) { Thread.new { cache.fetch(key, expires_in: 600) { Net::HTTP.get(URI(database)) } } }
puts pages.map(&:value).join(" ")
