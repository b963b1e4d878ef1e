# frozen_string_literal: true

# Every way to remove a key stops every kind of load from being stored, through every client that the store accepts.
#
#   rails_removal.rb URL KIND
require "connection_pool"
require "redis-namespace"
require_relative "rails_store"
require_relative "rails_pages"
require "minitest/autorun"

# Removal and wrapped clients.
class Removal < Minitest::Test
  PLAIN = store(pool: nil).redis
  FAIL = ->(exception:, **) { abort exception.full_message }
  Record = Struct.new(:cache_key)

  def self.prefixed(prefix, redis = PLAIN.dup) = Redis::Namespace.new(prefix, redis:, warning: false)

  # Each makes the option `redis:`, which puts the prefix before keys. Rails 6.1 uses the prefix only inside a pool.
  PREFIXED = {
    pooled: ->(prefix) { ConnectionPool.new(size: 2) { prefixed(prefix) } },
    nested: ->(prefix) { ConnectionPool.new(size: 2) { prefixed(prefix, prefixed("all")) } }
  }.merge(RAILS_7 ? { direct: method(:prefixed), lazy: ->(prefix) { -> { prefixed(prefix) } } } : {}).freeze
  LOADS = {
    fetch: ->(cache, key, &body) { cache.fetch(key, tags: key, &body) },
    multi: ->(cache, key, &body) { cache.fetch_multi("#{key}/other", key, tags: key) { |name| name == key ? body.call : 1 }[key] },
    fragment: ->(_, key, &body) { Pages.fragment(key.delete_prefix("views/"), tags: key, &body)[/<b>(.*)</, 1] }
  }.freeze
  REMOVALS = {
    delete: ->(cache, key) { cache.delete(key) },
    delete_multi: ->(cache, key) { cache.delete_multi([key, "other"]) },
    delete_matched: ->(cache, key) { cache.delete_matched("#{key}*") },
    clear: ->(cache, _) { cache.clear },
    expire_fragment: ->(_, key) { Pages.new.expire_fragment(key.delete_prefix("views/")) },
    invalidate_tags: ->(cache, key) { cache.invalidate_tags(key) }
  }.freeze
  STORES = {
    namespace: -> { store(error_handler: FAIL) },
    no_namespace: -> { store(error_handler: FAIL, namespace: nil) },
    prefixed: -> { store(error_handler: FAIL, pool: nil, redis: PREFIXED[:pooled].call("app")) }
  }.freeze

  STORES.to_a.product(REMOVALS.to_a) do |(kind, make), (way, remove)|
    define_method("test_#{way}_stops_the_loads_of_a_store_with_#{kind}") do
      cache = Pages.cache_store = make.call
      LOADS.to_a.product([false, true], %w[{a} {b}]) do |(name, load), stale, shard|
        key = "views/#{shard}#{SecureRandom.hex}"
        cache.write(key, "older", tags: key) && cache.invalidate_tags(key, soft: true) if stale
        cache.with_local_cache do
          assert_equal("old", load.call(cache, key) { Thread.new { remove.call(cache, key) }.join && "old" })
          assert_equal %w[new new], %w[new newer].map { |row| load.call(cache, key) { row } }, name
        end
      end
    end
  end

  REMOVALS.except(:expire_fragment).each do |way, remove|
    define_method("test_#{way}_stops_a_load_whose_key_changes") do
      cache = store(error_handler: FAIL)
      record = Record.new(key = SecureRandom.hex)
      cache.fetch(record, tags: (key if way == :invalidate_tags)) do
        record.cache_key = "#{key}/2"
        remove.call(cache, key)
        "old"
      end
      assert_empty cache.read_multi(key, record)
    end
  end

  def test_delete_matched_removes_keys_of_every_slot
    cache = store(error_handler: FAIL, namespace: SecureRandom.hex)
    cache.write_multi((keys = Array.new(50) { |number| "a#{number}" } + ["b"]).index_with(1))
    cache.delete_matched("a*")
    assert_equal({ "b" => 1 }, cache.read_multi(*keys))
  end

  def test_a_user_who_may_not_end_leases_still_deletes_and_is_told
    skip "the user is made on one node" unless KIND == "node"
    PLAIN.call("acl", "setuser", "limited", "on", ">secret", "~*", "+@all", "-lease.void")
    errors = []
    cache = store(username: "limited", password: "secret", error_handler: ->(method:, **) { errors << method })
    cache.write(key = SecureRandom.hex, 1)
    cache.delete_matched(key)
    assert_equal [false, ["LEASE.VOID"]], [cache.exist?(key), errors]
  end

  PREFIXED.each do |name, wrap|
    define_method("test_tenants_with_a_#{name}_prefix_share_neither_values_nor_tags") do
      tenant = nil
      cache = Pages.cache_store = store(error_handler: FAIL, pool: nil, redis: wrap.call(-> { tenant }))
      LOADS.each_value do |load|
        key = "views/#{SecureRandom.hex}"
        rows = ->(row) { %w[shop blog].map { |each| (tenant = each) && load.call(cache, key) { "#{tenant} #{row}" } } }
        assert_equal [["shop 1", "blog 1"]] * 2, [rows.call(1), rows.call(2)]
        assert_equal ["blog 1", 2], [cache.read(key)[/blog \d/], PLAIN.keys("*:shop:#{key}").size]
        cache.invalidate_tags(key)
        assert_equal ["shop 1", "blog 3"], rows.call(3)
        cache.delete(key)
        assert_equal ["shop 1", "blog 4"], rows.call(4)
      end
    end
  end

  def test_wrappers_that_keep_keys_work
    wrapped = [SimpleDelegator.new(PLAIN.dup), ConnectionPool::Wrapper.new { PLAIN.dup }, self.class.prefixed("app")]
    wrapped.each do |redis|
      cache = store(error_handler: FAIL, pool: nil, redis:)
      cache.fetch(key = SecureRandom.hex) { "row" }
      assert_equal "row", cache.read(key)
    end
  end

  def test_other_clients_that_may_rewrite_keys_are_refused
    rewriting = Module.new { def get(key) = super("app:#{key}") }
    forwarding = Class.new(SimpleDelegator) { define_method(:method_missing) { |name, *words| __getobj__.send(name, *words) } }
    [PLAIN.dup.extend(rewriting), SimpleDelegator.new(PLAIN).extend(rewriting), forwarding.new(PLAIN), Object.new].each do |client|
      assert_match(/namespace:/, assert_raises(ArgumentError) { store(pool: nil, redis: client) }.message)
      cache = store(pool: nil, redis: ConnectionPool.new { client })
      2.times { assert_raises(ArgumentError) { cache.fetch("a") { flunk } } }
    end
  end
end
