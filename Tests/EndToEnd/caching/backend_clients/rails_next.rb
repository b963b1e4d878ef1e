# frozen_string_literal: true

# Stands in for Rails after 8.1, whose store on redis-rb has another name, and whose RedisCacheStore returns that one for `redis:`.
#
#   rails_next.rb URL
require "logger"
require "active_support/all"

caches = ActiveSupport::Cache
caches.const_set(:DeprecatedRedisCacheStore, caches::RedisCacheStore)
caches.send(:remove_const, :RedisCacheStore)
caches.const_set(:RedisCacheStore, Class.new(caches::Store))
caches::RedisCacheStore.define_singleton_method(:new) { |**options| caches::DeprecatedRedisCacheStore.new(**options) }

cache = caches.lookup_store(:coronet_store, redis: Redis.new(url: ARGV[0]))
puts cache.class, cache.fetch("next", tags: "next") { "row" }
