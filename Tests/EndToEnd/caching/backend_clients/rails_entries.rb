# frozen_string_literal: true

# Keys, tags, stale and unreadable entries, and transactions.
#
#   rails_entries.rb URL KIND
require "active_record"
require "tmpdir"
require_relative "rails_store"
require_relative "rails_pages"
require "minitest/autorun"

CACHE = Pages.cache_store = store(error_handler: ->(exception:, **) { abort exception.full_message })
STOCK = ActiveSupport::Cache.lookup_store(:redis_cache_store, redis: CACHE.redis.with(&:dup), namespace: "shop")
FOLDER = Dir.mktmpdir
Minitest.after_run { FileUtils.remove_entry(FOLDER) }
ActiveRecord::Base.establish_connection(adapter: "sqlite3", database: "#{FOLDER}/shop.sqlite3")
ActiveRecord::Base.connection.create_table(:products) { |table| table.string(:price) && table.timestamps }

class Product < ActiveRecord::Base; end

# What the store promises about its entries.
class Entries < Minitest::Test
  # Each returns the cached text, or that of the block.
  LOADERS = {
    fetch: ->(key, **options, &body) { CACHE.fetch(key, options, &body) },
    multi: ->(key, **options, &body) { CACHE.fetch_multi(key, "#{key}2", options, &body)[key] },
    fragment: ->(key, **options, &body) { Pages.fragment(key, **options, &body)[/<b>(.*)</, 1] }
  }.freeze
  OUTER_LOADERS = LOADERS.merge(
    forced: ->(key, first: false, &body) { CACHE.fetch(key, force: first, &body) },
    nested: ->(key, **, &body) { CACHE.fetch(key) { CACHE.fetch("#{key}2", &body) } }
  ).freeze

  def setup
    @key = SecureRandom.hex
  end

  # Runs the block in another thread, while the stale value "old" of @key is being replaced by "new".
  def during_reload(load, &block)
    load.call(@key, tags: @key) { "old" }
    CACHE.invalidate_tags(@key, soft: true)
    results = []
    load.call(@key, tags: @key) { "new".tap { results << Thread.new(&block).value if results.empty? } }
    results.first
  end

  OUTER_LOADERS.to_a.product(LOADERS.to_a) do |(outer_name, outer), (inner_name, inner)|
    define_method("test_#{outer_name}_built_from_stale_#{inner_name}_is_not_kept") do
      page = ->(first) { outer.call("page#{@key}", first:) { inner.call(@key) { "loaded" } } }
      assert_equal "old", during_reload(inner) { page.call(true) }
      assert_equal %w[new new], [page.call(false), outer.call("page#{@key}") { "not cached" }]
    end
  end

  def test_a_stale_value_in_the_local_cache_is_not_taken_for_fresh
    page = -> { CACHE.fetch("page#{@key}") { CACHE.fetch(@key) { flunk } } }
    assert_equal "old", during_reload(LOADERS[:fetch]) { CACHE.with_local_cache { CACHE.read(@key) && page.call } }
    assert_equal "new", page.call
  end

  def test_a_load_uses_the_local_cache
    CACHE.write(@key, "row")
    CACHE.with_local_cache do
      values = CACHE.fetch("page#{@key}") { Array.new(2) { CACHE.fetch(@key) { flunk }.tap { STOCK.delete(@key) } } }
      assert_equal %w[row row], values
    end
  end

  def test_a_stale_value_does_not_keep_its_neighbours_out
    values = during_reload(LOADERS[:fetch]) { CACHE.fetch_multi("next#{@key}", @key) { "row" }.values }
    assert_equal [%w[row old], "row"], [values, CACHE.read("next#{@key}")]
  end

  def test_a_reload_without_a_value_ends_the_stale_entry_and_one_that_raises_keeps_it
    LOADERS.slice(:fetch, :multi).each_value do |load|
      CACHE.write(@key, "old", tags: @key)
      CACHE.invalidate_tags(@key, soft: true)
      assert_raises(KeyError) { load.call(@key) { raise KeyError } }
      assert_equal "old", CACHE.read(@key)
      assert_nil load.call(@key, skip_nil: true) { nil }
      refute CACHE.exist?(@key)
    end
  end

  def outcome_of_unreadable_entry(cache, damage, call)
    key = SecureRandom.hex
    Object.const_set(:Price, Struct.new(:cents))
    cache.write(key, Price.new(damage == :large ? "9" * 5000 : 1), version: (1 if damage == :versioned))
    Object.send(:remove_const, :Price)
    command(CACHE, "set", "shop:#{key}", "no entry") if damage == :garbage
    Array.new(2) { call.call(cache, key) }
  rescue StandardError => e
    e.class
  end

  def test_an_unreadable_entry_is_treated_as_the_stock_store_treats_it
    calls = [
      ->(cache, key) { cache.fetch(key) { "new" } },
      ->(cache, key) { cache.fetch_multi(key) { "new" }.values },
      ->(cache, key) { cache.read_multi(key).values },
      ->(cache, key) { cache.with_local_cache { [cache.read(key), cache.fetch(key) { "new" }] } }
    ]
    %i[small large versioned garbage].product(calls) do |damage, call|
      stock, ours = [STOCK, CACHE].map { |cache| outcome_of_unreadable_entry(cache, damage, call) }
      assert_equal stock, ours, "#{damage} at line #{call.source_location[1]}"
      assert_kind_of Array, ours if RAILS_7
    end
  end

  def test_keys_are_those_of_the_stock_store
    record = Product.create!
    [:a, 7, "é", "\xff".b, "a:b", ["a/b", "c"], ["a", ["b"]], { b: 1, a: 2 }, record, "x" * 2000, Object.new].each do |part|
      assert_equal("ours", CACHE.fetch([@key, part]) { "ours" })
      assert_equal "ours", STOCK.read([@key, part])
    end
  end

  def test_no_key_is_taken_for_one_of_the_stores_own
    suffixes = %w[:coronet-uncached :coronet-awaits :coronet-escaped]
    keys = [*suffixes, *suffixes.product(suffixes).map(&:join)].map { |suffix| @key + suffix }
    keys.each { |key| CACHE.write(key, key) }
    assert_equal([0, 0], suffixes.first(2).map { |suffix| command(CACHE, "exists", "shop:#{@key}#{suffix}") })
    CACHE.fetch(@key, skip_nil: true) { nil }
    assert_equal(keys, keys.map { |key| CACHE.fetch(key) { flunk } })
  end

  def test_a_tag_with_a_memory_address_is_refused
    record = Struct.new(:cache_key)
    ["user:#{Object.new}", Class.new.new.to_s, record.new(Object.new), record.new([Object.new])].each do |tag|
      assert_raises(ArgumentError) { CACHE.invalidate_tags(tag) }
      assert_raises(ArgumentError) { CACHE.fetch(@key, tags: tag) { "row" } }
    end
  end

  def test_the_tag_of_a_record_is_the_same_after_an_update
    [true, false].each do |versioning|
      Product.cache_versioning = versioning
      record = Product.create!(updated_at: 1.day.ago)
      CACHE.write_multi({ "a#{@key}" => 1 }, tags: record)
      CACHE.write("b#{@key}", 1, tags: "products/#{record.id}")
      record.update!(price: "new")
      CACHE.invalidate_tags(record)
      assert_empty CACHE.read_multi("a#{@key}", "b#{@key}")
    end
  end

  def test_an_invalidation_waits_for_the_commit_whatever_the_connection_has_done
    %i[itself flush! disconnect!].product([false, true]) do |history, rolls_back|
      CACHE.write(@key, "old", tags: @key)
      Product.connection_pool.tap(&:release_connection).send(history)
      Product.transaction do
        CACHE.invalidate_tags(@key)
        assert CACHE.exist?(@key), history
        raise ActiveRecord::Rollback if rolls_back
      end
      assert_equal rolls_back, CACHE.exist?(@key), history
    end
  end

  def test_the_first_threads_share_one_pool
    cache = store
    assert_equal [ConnectionPool], together { cache.redis }.uniq.map(&:class)
  end

  def test_hash_slots_are_the_servers
    skip "only a cluster has slots" unless KIND == "cluster"
    ["a", "é" * 9, "{a}b", "a{}b", "a{}{b}", "{{a}}", "}{a", "a{b}{c}", "\n{a\n}", "\xff".b].each do |key|
      assert_equal command(CACHE, "cluster", "keyslot", key), Coronet::Cluster.slot(key), key.inspect
    end
  end
end
