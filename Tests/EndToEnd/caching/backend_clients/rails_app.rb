# frozen_string_literal: true

# Rails's cache on the installed coronet-cache.
#
#   rails_app.rb URL node|cluster checks CLOSED_PORT
#   rails_app.rb URL node|cluster herd DATABASE_URL KEY REQUESTS
require "net/http"
require_relative "rails_store"

MODE, *ARGUMENTS = ARGV.slice!(0..)
# Each connection that returns to a pool wakes all threads that wait for one, which slows a hundred of them to a crawl on busy CPUs.
CACHE = store(pool: MODE == "herd" ? 12 : 2, error_handler: ->(exception:, **) { abort exception.full_message })
if MODE == "herd"
  database, key, requests = ARGUMENTS
  puts(together(requests.to_i) { CACHE.fetch(key) { Net::HTTP.get(URI(database)) } })
  exit
end

require "active_record"
require "minitest/autorun"
require_relative "rails_pages"
ActiveRecord::Base.establish_connection(adapter: "sqlite3", database: ":memory:")
Pages.cache_store = CACHE

# What the store promises.
class Checks < Minitest::Test
  def setup
    @key = SecureRandom.hex
    @queries = Queue.new
  end

  def query(value = "row")
    @queries << value
    sleep 0.05
    value
  end

  def test_values
    [nil, false, "", "\xff".b * 100_000, { a: [1] }].each_with_index do |value, index|
      assert_equal [value] * 2, [CACHE.fetch([@key, index]) { value }, CACHE.fetch([@key, index]) { flunk }]
    end
    CACHE.fetch(@key, raw: true) { 1 }
    assert_equal 2, CACHE.increment(@key)
    assert_equal %w[new new], [CACHE.fetch(@key, force: true) { "new" }, CACHE.read(@key)]
  end

  def test_a_load_that_is_invalidated_is_returned_and_not_stored
    %i[delete invalidate_tags].each do |action|
      CACHE.with_local_cache do
        assert_equal("old", CACHE.fetch(@key, tags: [@key]) { "old".tap { CACHE.send(action, @key) } })
        assert_nil CACHE.read(@key)
      end
    end
  end

  def test_a_failed_skipped_or_nested_load_keeps_nobody_waiting
    assert_raises(KeyError) { CACHE.fetch(@key) { raise KeyError } }
    assert_raises(KeyError) { CACHE.fetch_multi(@key, "#{@key}2") { raise KeyError } }
    assert_equal("inner+outer", CACHE.fetch("#{@key}2") { "#{CACHE.fetch("#{@key}2") { 'inner' }}+outer" })
    assert_equal([nil] * 10, together { CACHE.fetch(@key, skip_nil: true) { query(nil) } })
    refute CACHE.exist?(@key)
  end

  def test_a_new_version_is_loaded_once_and_the_old_one_is_not_served
    CACHE.fetch(@key, version: 1) { "old" }
    assert_equal(["row"] * 10, together { CACHE.fetch(@key, version: 2) { query } })
    assert_equal 1, @queries.size
  end

  def test_race_condition_ttl_serves_the_old_value_during_the_reload
    options = { expires_in: 0.2, race_condition_ttl: 600 }
    CACHE.fetch(@key, options) { "old" }
    sleep 0.02 while (value = CACHE.fetch(@key, options) { together(2) { CACHE.fetch(@key, options) { flunk } } }) == "old"
    assert_equal %w[old old], value
  end

  def test_fetch_multi_loads_each_key_once_in_any_order
    keys = Array.new(5) { |index| "#{@key}#{index}" }
    CACHE.write(keys[0], "old", version: 1)
    together do |index|
      names = keys.rotate(index)
      assert_equal names.zip(names), CACHE.fetch_multi(*names, version: 2, tags: [@key]) { |name| query(name) }.to_a
    end
    assert_equal [5, 5], [@queries.size, CACHE.read_multi(*keys).size]
    CACHE.invalidate_tags(@key)
    assert_empty CACHE.read_multi(*keys)
    CACHE.write_multi(keys.index_with(1))
    assert_equal 5, CACHE.delete_multi(keys)
  end

  def test_a_fetch_waits_for_the_batch_that_has_its_key
    [nil, "of another version"].each do |old|
      keys = Array.new(3) { SecureRandom.hex }
      keys.each { |key| CACHE.write(key, old, version: 1) } if old
      single = nil
      CACHE.fetch_multi(*keys, version: 2) { (single ||= Thread.new { CACHE.fetch(keys[2], version: 2) { "single" } }) && query("batch") }
      assert_equal "batch", single.value
    end
  end

  def test_fetch_multi_reloads_every_stale_key
    keys = Array.new(3) { |index| "#{@key}#{index}" }
    CACHE.fetch_multi(*keys, tags: @key) { "old" }
    CACHE.invalidate_tags(@key, soft: true)
    assert_equal ["new"] * 3, CACHE.fetch_multi(*keys) { "new" }.values
  end

  def test_loaders_that_need_each_others_keys_do_not_stall
    [2, 3].each do |count|
      all_hold = Concurrent::CyclicBarrier.new(count)
      keys = Array.new(count) { "é#{SecureRandom.hex}" }
      values = together(count) do |index|
        load = proc { all_hold.wait && CACHE.fetch(keys[index - 1]) { "row" } }
        index.zero? ? CACHE.fetch_multi(keys[0], &load).values[0] : CACHE.fetch(keys[index], &load)
      end
      assert_equal ["row"] * count, values
    end
  end

  def test_loaders_of_different_keys_share_the_loads_that_they_need
    together { |index| CACHE.fetch([@key, index]) { CACHE.fetch(@key) { CACHE.fetch([@key, "inner"]) { query } } } }
    assert_equal 1, @queries.size
  end

  def test_tags_come_alone_or_in_collections_and_anything_else_is_refused
    record = Struct.new(:cache_key).new("abc")
    [["abc", ["abc"]], [Set["abc"], :abc], [[record], Set["x", ["abc"]]], [7, "7"]].each do |given, taken|
      CACHE.fetch(@key, tags: given) { "row" }
      CACHE.invalidate_tags(taken)
      refute CACHE.exist?(@key)
    end
    [[nil], [{ a: 1 }], true, 1.5, Object.new, "", "x" * 1025].each do |bad|
      assert_raises(ArgumentError) { CACHE.invalidate_tags(bad) }
      assert_raises(ArgumentError) { CACHE.fetch(@key, tags: bad) { "row" } }
    end
    assert_raises(ArgumentError) { CACHE.invalidate_tags(tags: ["abc"]) }
  end

  def test_a_failed_invalidation_raises_outside_a_transaction
    down = store("redis://127.0.0.1:#{ARGUMENTS[0]}")
    assert_raises(Redis::BaseError) { down.invalidate_tags(@key) }
  end

  def test_tags_are_invalidated_at_commit_and_not_at_rollback
    CACHE.write(@key, "old", tags: [@key])
    CACHE.with_local_cache do
      ActiveRecord::Base.transaction do
        ActiveRecord::Base.transaction(requires_new: true) { CACHE.invalidate_tags(@key) || raise(ActiveRecord::Rollback) }
      end
      ActiveRecord::Base.transaction do
        ActiveRecord::Base.transaction(requires_new: true) { CACHE.invalidate_tags(@key) }
        assert_equal ["old"] * 2, Array.new(2) { CACHE.fetch(@key) { flunk } }
      end
      assert_equal("new", CACHE.fetch(@key) { "new" })
    end
  end

  def test_a_soft_invalidation_serves_the_old_value_during_the_reload
    CACHE.fetch(@key, tags: @key) { "old" }
    CACHE.invalidate_tags(@key, soft: true)
    assert_equal(["old"], CACHE.fetch(@key) { together(1) { CACHE.fetch(@key) { flunk } } })
  end

  def test_a_fragment_is_rendered_once_and_takes_tags
    assert_equal(["<p><b>a&amp;b</b>"] * 10, together { Pages.fragment(@key, tags: [@key]) { query("a&b") } })
    assert_equal 1, @queries.size
    CACHE.invalidate_tags(@key)
    assert_equal("<p><b>new</b>", Pages.fragment(@key) { "new" })
  end

  def test_a_fragment_that_fails_or_is_invalidated_is_not_stored
    assert_raises(ActionView::Template::Error) { Pages.fragment(@key) { raise KeyError } }
    assert_equal(["<p><b>old</b>"], together(1) { Pages.fragment(@key, tags: [@key]) { CACHE.invalidate_tags(@key) || "old" } })
    assert_equal("<p><b>new</b>", Pages.fragment(@key) { "new" })
  end

  def test_subscribers_hear_of_misses_and_hits
    events = []
    ActiveSupport::Notifications.subscribed(->(name, *, event) { events << [name[/\w+/], event[:hit]] }, /^cache_/) do
      2.times { CACHE.fetch(@key) { "row" } }
    end
    miss = [["cache_read", false], ["cache_generate", nil], ["cache_write", nil]]
    assert_equal [*miss, ["cache_read", true], ["cache_fetch_hit", nil]], events
  end

  def test_the_block_runs_when_the_cache_is_down
    down = store("redis://127.0.0.1:#{ARGUMENTS[0]}")
    assert_equal ["row", { "a" => "A", "b" => "B" }], [down.fetch(@key) { "row" }, down.fetch_multi("a", "b", &:upcase)]
  end
end
