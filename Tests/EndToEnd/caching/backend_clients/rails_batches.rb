# frozen_string_literal: true

# Calls with many keys: their round trips, and batches that overlap.
#
#   rails_batches.rb URL KIND
require_relative "rails_store"
require_relative "rails_wire"
require "minitest/autorun"

CACHE = store(driver: :ruby, error_handler: ->(exception:, **) { abort exception.full_message })
# A process's first lease takes one more round trip, and so does its first batch behind a proxy.
CACHE.fetch_multi(*Array.new(20) { SecureRandom.hex }) { "row" }

# What the store promises about batches.
class Batches < Minitest::Test
  NODES = KIND == "cluster" ? 2 : 1
  FILL = ->(keys) { CACHE.write_multi(keys.index_with("old"), tags: keys[0], version: 1) }
  STALE = ->(keys) { FILL.call(keys) && CACHE.invalidate_tags(keys[0], soft: true) }
  # What is in the cache, the call, its round trips to each node, and the value of each key afterwards.
  CALLS = {
    misses: [nil, ->(keys) { CACHE.fetch_multi(*keys) { "row" } }, 2, "row"],
    expiring: [nil, ->(keys) { CACHE.fetch_multi(*keys, expires_in: 600, tags: "all") { "row" } }, 2, "row"],
    raw: [nil, ->(keys) { CACHE.with_local_cache { CACHE.fetch_multi(*keys, raw: true) { Marshal.dump(nil) } } }, 2, :raw],
    hits: [FILL, ->(keys) { CACHE.fetch_multi(*keys) { "row" } }, 1, "old"],
    stale: [STALE, ->(keys) { CACHE.fetch_multi(*keys) { "row" } }, 2, "row"],
    other_version: [FILL, ->(keys) { CACHE.fetch_multi(*keys, version: 2) { "row" } }, 3, "row"],
    forced: [FILL, ->(keys) { CACHE.fetch_multi(*keys, force: true) { "row" } }, 1, "row"],
    skipped: [STALE, ->(keys) { CACHE.fetch_multi(*keys, skip_nil: true) { nil } }, 4, nil],
    failing: [nil, ->(keys) { catch(:out) { CACHE.fetch_multi(*keys) { throw :out } } }, 2, nil],
    tagged_write: [nil, FILL, 1, "old"],
    read: [FILL, ->(keys) { CACHE.read_multi(*keys) }, 1, "old"],
    delete: [FILL, ->(keys) { CACHE.delete_multi(keys.dup) }, 1, nil]
  }.freeze

  def fresh_keys(count) = Array.new(count) { SecureRandom.hex }

  CALLS.each do |name, (prepare, call, trips, value)|
    define_method("test_500_keys_take_#{trips}_round_trips_for_#{name}") do
      keys = fresh_keys(500)
      CACHE.read_multi(*keys)
      prepare&.call(keys)
      assert_equal(trips * NODES, Wire.round_trips { call.call(keys) })
      expected = value == :raw ? Marshal.dump(nil) : value
      assert_equal expected ? keys.index_with(expected) : {}, CACHE.read_multi(*keys, raw: value == :raw)
    end
  end

  def test_a_batch_stores_its_own_keys_before_it_waits_for_others
    own, foreign = fresh_keys(2)
    batch = nil
    CACHE.fetch(foreign) do
      batch = Thread.new { CACHE.fetch_multi(foreign, own) { "batch" } }
      batch.join(0.005) until CACHE.exist?(own)
      "single"
    end
    assert_equal [[foreign, "single"], [own, "batch"]], batch.value.to_a
  end

  def test_a_loader_that_needs_another_key_of_its_batch_loads_it_once
    [nil, STALE].product([0, 1, 2]) do |prepare, place|
      parent, *children = keys = fresh_keys(3)
      prepare&.call(keys)
      loads = 0
      CACHE.fetch_multi(*children.insert(place, parent)) { |key| key == parent ? "row" : CACHE.fetch(parent) { (loads += 1) && "row" } }
      assert_equal [1, keys.index_with("row")], [loads, CACHE.read_multi(*keys)]
    end
  end

  def test_batches_whose_loaders_need_each_others_keys_do_not_stall
    both_hold = Concurrent::CyclicBarrier.new(2)
    keys = Array.new(2) { fresh_keys(2) }
    values = together(2) do |index|
      CACHE.fetch_multi(*keys[index]) do |key|
        key == keys[index][0] ? both_hold.wait && CACHE.fetch_multi(*keys[index - 1]) { "row" }.values.first : "row"
      end
    end
    assert_equal ["row"] * 4, values.flat_map(&:values)
  end

  def test_a_key_of_another_type_does_not_keep_the_rest_out
    errors = []
    cache = store(error_handler: ->(exception:, **) { errors << exception.message[/\w+/] })
    list, *keys = fresh_keys(9)
    command(cache, "lpush", "shop:#{list}", "item")
    assert_equal 9, cache.fetch_multi(list, *keys) { "row" }.size
    assert_equal [["WRONGTYPE"], keys], [errors, cache.read_multi(*keys).keys]
  end

  def test_the_local_cache_gives_a_batch_neither_a_miss_nor_another_version
    missed, versioned = fresh_keys(2)
    CACHE.with_local_cache do
      CACHE.read(missed)
      CACHE.write(versioned, "old", version: 1)
      assert_equal %w[row row], CACHE.fetch_multi(missed, versioned, version: 2) { "row" }.values
      assert_equal(%w[row row], [missed, versioned].map { |key| CACHE.read(key) })
    end
  end

  def test_the_background_thread_runs_none_of_the_applications_code
    skip "the user is made on one node" unless KIND == "node"
    command(CACHE, "acl", "setuser", "forgetful", "on", ">secret", "~*", "+@all", "-pexpire")
    calls = []
    client = -> { (calls << [:redis, Thread.current]) && Redis.new(url: URL, username: "forgetful", password: "secret", driver: :ruby) }
    cache = store(redis: client, error_handler: ->(method:, **) { calls << [method, Thread.current] })
    Wire.through(->(words) { [:timeout, true] if words[0] == "lease.get" }) { cache.fetch(SecureRandom.hex) { "row" } }
    await_recovery
    cache.fetch(SecureRandom.hex) { "row" }
    assert_equal [:redis, :read_entry, "PEXPIRE"].product([Thread.current]), calls
  end
end
