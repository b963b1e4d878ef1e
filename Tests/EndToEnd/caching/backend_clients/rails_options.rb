# frozen_string_literal: true

# Gives the same options to Rails's Redis store and to ours, and compares what an application can observe.
#
#   rails_options.rb URL node
require "active_support/testing/time_helpers"
require "connection_pool"
require "timeout"
require "yaml"
require "zlib"
require_relative "rails_store"
require_relative "rails_wire"
require "minitest/autorun"

# A compressor that leaves its mark on a payload.
module Reversing
  def self.deflate(text) = Zlib.deflate(text).reverse
  def self.inflate(text) = Zlib.inflate(text.b.reverse)
end

# The clock stands still, so that equal entries have equal bytes.
class Options < Minitest::Test
  include ActiveSupport::Testing::TimeHelpers

  PATIENCE = { connect_timeout: 60, read_timeout: 60, write_timeout: 60, driver: :ruby }.freeze
  ADMIN = Redis.new(url: URL, **PATIENCE)
  LARGE = "row" * 1000

  OF_STORES = {
    defaults: {}, namespace: { namespace: "shop" }, lazy_namespace: { namespace: -> { "shop" } }, expires_in: { expires_in: 7200 },
    race_condition_ttl: { expires_in: 7200, race_condition_ttl: 60 }, uncompressed: { compress: false },
    threshold: { compress_threshold: 1 }, coder: { coder: Marshal }, database: { db: 1 }, url: { url: "#{URL}/1" },
    ring: { url: ["#{URL}/0", "#{URL}/1"] }, login: { username: "options", password: "secret", id: "shop" },
    client: { redis: Redis.new(url: URL, db: 1, **PATIENCE) }, lazy_client: { redis: -> { Redis.new(url: URL, db: 1, **PATIENCE) } },
    own_pool: { redis: ConnectionPool.new(size: 1, timeout: 60) { Redis.new(url: URL, db: 1, **PATIENCE) }, pool: false },
    pool: RAILS_7 ? { pool: { size: 1, timeout: 60 } } : { pool_size: 1, pool_timeout: 60 }, no_handler: { error_handler: nil }
  }.merge(
    if RAILS_7
      { no_pool: { pool: false }, skip_nil: { skip_nil: true }, expire_in: { expire_in: 7200 }, serializer: { serializer: YAML },
        compressor: { compressor: Reversing } }
    else
      {}
    end
  ).freeze

  OF_CALLS = {
    namespace: { namespace: "own" }, expires_in: { expires_in: 3600 }, race_condition_ttl: { expires_in: 3600, race_condition_ttl: 60 },
    uncompressed: { compress: false }, threshold: { compress_threshold: 1 }, version: { version: 2 },
    raw: { raw: true, expires_in: 3600, race_condition_ttl: 60 }, unless_exist: { unless_exist: true, version: 2, expires_in: 3600 }
  }.merge(RAILS_7 ? { expires_at: { expires_at: Time.now + 3600 }, force: { force: true }, skip_nil: { skip_nil: true } } : {}).freeze

  def setup
    freeze_time
    ADMIN.call("acl", "setuser", "options", "on", ">secret", "~*", "+@all")
  end

  def teardown = travel_back

  # What the block returns for Rails's store, and then for ours.
  def with_both(**options)
    strict = { error_handler: ->(exception:, **) { flunk exception.full_message } }
    { redis_cache_store: {}, coronet_store: { lease: 600, wait: 1800 } }.map do |kind, own|
      ADMIN.flushall
      yield ActiveSupport::Cache.lookup_store(kind, url: URL, **PATIENCE, **strict, **own, **options)
    end
  end

  # Each key's payload, and its time to live in hours.
  def stored
    [1, 0].map do |database|
      ADMIN.select(database)
      keys = ADMIN.keys.reject { |key| key.end_with?(":coronet-uncached") }
      keys.sort.to_h { |key| [key, [ADMIN.get(key).b, (ADMIN.ttl(key) / 3600.0).round]] }
    end
  end

  def use(cache, **options)
    %w[old1 old2].each { |key| cache.write(key, "old", version: 1) }
    results = [LARGE, "other"].flat_map do |row|
      [*%w[a old1].map { |key| cache.fetch(key, options) { row } }, cache.fetch("nil", options) { nil },
       cache.fetch("outer", options) { cache.fetch("inner", options) { row } }, cache.fetch_multi("a", "b", "old2", options) { row }]
    end
    results += [cache.write("c", "row", options), cache.read("c", options), cache.read_multi("a", "x", options), cache.exist?("b", options)]
    results + [cache.increment("count", 2, **options), stored, cache.delete("a", options), cache.clear && stored]
  end

  OF_STORES.each do |name, options|
    define_method("test_a_store_with_#{name}") { assert_equal(*with_both(**options) { |cache| use(cache) }) }
  end

  OF_CALLS.each do |name, options|
    define_method("test_calls_with_#{name}") { assert_equal(*with_both { |cache| use(cache, **options) }) }
  end

  def test_unless_exist_replaces_an_expired_entry
    results = with_both do |cache|
      cache.write("a", "old", expires_in: 3600, race_condition_ttl: 60)
      travel 7200
      [cache.fetch("a", unless_exist: true) { "new" }, cache.read("a")]
    end
    assert_equal [%w[new new]] * 2, results
  end

  def test_unless_exist_replaces_an_entry_that_was_read_as_expired
    results = with_both(expires_in: 3600, race_condition_ttl: 60) do |cache|
      cache.write("a", "old")
      travel 3601
      [cache.read("a"), *%w[new later].map { |value| cache.write("a", value, unless_exist: true) }, cache.read("a")]
    end
    assert_equal [[nil, true, false, "new"]] * 2, results
  end

  def test_race_condition_ttl_serves_a_written_entry_during_its_reload_even_after_a_read
    results = with_both(expires_in: 3600, race_condition_ttl: 60) do |cache|
      cache.write("a", "old")
      travel 3601
      meanwhile = nil
      cache.fetch("a") do
        meanwhile = Timeout.timeout(60) { Thread.new { cache.read("a").then { cache.fetch("a") { "second load" } } }.value }
        "new"
      end
      [meanwhile, cache.read("a")]
    end
    assert_equal [%w[old new]] * 2, results
  end

  def test_an_entry_that_replaces_an_expired_one_just_before_its_lease_is_not_loaded_again
    cache, other = with_both(expires_in: 3600, race_condition_ttl: 60, &:itself).reverse
    cache.write("a", "old")
    travel 3601
    tap = ->(words) { Thread.new { other.write("a", "new") }.join && nil if words.last == "REFRESH" }
    assert_equal "new", Wire.through(tap) { cache.fetch("a") { "second load" } }
  end

  def test_reconnect_attempts_repeat_a_read_whose_reply_is_lost
    %i[reset timeout].each do |error|
      results = with_both(reconnect_attempts: 1) do |cache|
        faults = [[error, true]]
        tap = ->(words) { faults.shift if words[0].to_s.end_with?("get") }
        value = Timeout.timeout(60) { Wire.through(tap) { cache.fetch("a") { "row" } } }
        await_recovery
        [value, cache.read("a"), faults]
      end
      assert_equal [["row", "row", []]] * 2, results
    end
  end

  def test_error_handler_gets_the_names_of_the_stores_steps
    { "get" => :read_entry, "set" => :write_entry }.each do |command, step|
      steps = []
      results = with_both(reconnect_attempts: 0, error_handler: ->(method:, **) { steps << method }) do |cache|
        Wire.through(->(words) { [:reset, false] if words[0].to_s.end_with?(command) }) { cache.fetch("a") { "row" } }
        await_recovery
        steps.slice!(0..)
      end
      assert_equal [[step]] * 2, results
    end
  end
end
