# frozen_string_literal: true

# What the Rails programs share. Their first arguments are a URL, or several with commas, and node, proxy or cluster.
require "logger"
require "securerandom"
require "active_support/all"
require "coronet/cache"

URL, KIND = ARGV.shift(2)
RAILS_7 = ActiveSupport::VERSION::MAJOR >= 7
ActiveSupport::Cache.format_version = 7.1 if RAILS_7

# A caller that waits for a lease in vain makes the test time out. The pool is smaller than any herd.
def store(url = URL, pool: 2, **options)
  location = KIND == "cluster" ? { cluster: url.split(",") } : { url: url.split(",") }
  pooling = RAILS_7 ? { pool: pool && { size: pool, timeout: 60 } } : { pool_size: pool, pool_timeout: pool && 60 }.compact
  patience = { lease: 600, wait: 1800, connect_timeout: 60, read_timeout: 60, write_timeout: 60 }
  ActiveSupport::Cache.lookup_store(:coronet_store, namespace: "shop", **patience, **pooling, **location, **options)
end

def together(count = 10, &task) = Array.new(count) { |index| Thread.new(index, &task) }.map(&:value)

def command(cache, *words) = cache.redis.with { |client| client.call(*words) }

# Waits until the stores' background threads have ended.
def await_recovery
  while (thread = Thread.list.find { |each| each.name == "coronet-recovery" })
    thread.join(60) or raise "a store does not recover"
  end
end
