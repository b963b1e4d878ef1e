# Rails's redis_cache_store. It hides errors unless its handler raises them.
require "logger"
require "active_support"
require "active_support/cache"
require "active_support/notifications"
require "active_support/core_ext/numeric/time"

cache = ActiveSupport::Cache.lookup_store(
  :redis_cache_store, url: ENV["REDIS_URL"], namespace: "shop", read_timeout: 60, write_timeout: 60, connect_timeout: 60,
  error_handler: ->(exception:, **) { raise exception }
)
users = (0...100).to_h { |number| ["user/#{number}", { id: number }] }
cache.write_multi(users)
puts cache.read_multi(*users.keys, "missing") == users
puts cache.fetch("page", expires_in: 10.minutes) { "built" }, cache.fetch("page") { "again" }
puts cache.increment("visits", 3, expires_in: 1.minute), cache.delete_multi(users.keys.first(10))
cache.delete_matched("user/*")
puts cache.read_multi(*users.keys).size, cache.exist?("page")
cache.clear
puts cache.exist?("page"), cache.redis.info.key?("used_memory")
