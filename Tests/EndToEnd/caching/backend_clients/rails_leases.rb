# frozen_string_literal: true

# A lease ends on every path. Interrupts are tried at every STEP-th line of the gem that runs.
#
#   rails_leases.rb URL KIND STEP
require "timeout"
require_relative "rails_store"
require_relative "rails_pages"
require_relative "rails_wire"
STEP = Integer(ARGV.shift)
require "minitest/autorun"

CACHE = Pages.cache_store = store(driver: :ruby, error_handler: ->(**) {})
OBSERVER = store
GEM = File.dirname(Object.const_source_location("Coronet::Lease")[0], 2)

# Fails each call to the cache in turn, and interrupts each line in turn.
class Leases < Minitest::Test
  STALE = ->(keys) { keys.each { |key| OBSERVER.write(key, "old", tags: key) } && OBSERVER.invalidate_tags(keys, soft: true) }
  OTHER_VERSION = ->(keys) { OBSERVER.write(keys[0], "old", version: 1) }
  ABANDONED = ->(keys) { command(OBSERVER, "lease.get", "shop:#{keys[0]}", 12) }
  # What is in the cache, and a call that returns true if its result is right. Some results may be stale.
  LOADS = {
    miss: [nil, ->(keys) { CACHE.fetch(keys[0]) { "row" } == "row" }],
    stale: [STALE, ->(keys) { %w[row old].include?(CACHE.fetch(keys[0]) { "row" }) }],
    other_version: [OTHER_VERSION, ->(keys) { CACHE.fetch(keys[0], version: 2) { "row" } == "row" }],
    nothing: [STALE, ->(keys) { [nil, "old"].include?(CACHE.fetch(keys[0], skip_nil: true) { nil }) }],
    waited: [ABANDONED, ->(keys) { CACHE.fetch(keys[0], skip_nil: true) { nil }.nil? }],
    nested: [nil, ->(keys) { CACHE.fetch(keys[0]) { CACHE.fetch(keys[1]) { "row" } } == "row" }],
    multi: [nil, ->(keys) { CACHE.fetch_multi(*keys, &:upcase).values == keys.map(&:upcase) }],
    fragment: [nil, ->(keys) { Pages.fragment(keys[0]) { "row" } == "<p><b>row</b>" }]
  }.freeze
  CALLERS = {
    fetch: ->(keys, &body) { CACHE.fetch(keys[0], &body) },
    multi: ->(keys, &body) { CACHE.fetch_multi(*keys, &body) },
    with_lease: ->(keys, &body) { CACHE.with_lease(keys[0], nil) { |options| CACHE.read(keys[0], options) || body.call } }
  }.freeze
  # Each leaves the loader in its own way, and returns true if it has.
  EXITS = {
    raise: lambda do |call|
      call.call { raise NotImplementedError } && false
    rescue NotImplementedError
      true
    end,
    throw: ->(call) { catch(:out) { call.call { throw :out, true } && false } }
  }.freeze

  def with_keys(prepare, what)
    keys = Array.new(3) { SecureRandom.hex }
    prepare&.call(keys)
    yield keys
    await_recovery
    assert_empty Coronet::Lease.held, what
    [*keys, "views/#{keys[0]}"].each { |key| assert free?("shop:#{key}", prepare == ABANDONED), "a lease is left: #{what}" }
  end

  # With `wait`, a lease of a few milliseconds may run out first.
  def free?(key, wait)
    command(OBSERVER, "lease.get", key, 1, *(wait ? ["WAIT", 5000] : "REFRESH"))[2]
  end

  # Returns how many calls the block makes.
  def fail_each_call(prepare, name)
    %i[timeout reset].product([false, true], [false, true]).map do |error, runs, lasting|
      (1..).find do |number|
        calls = 0
        tap = ->(_) { [error, runs] if (calls += 1) == number || (lasting && calls > number) }
        what = "#{name}, call #{number}, #{error}, run by the server: #{runs}, lasting: #{lasting}"
        with_keys(prepare, what) { |keys| assert Wire.through(tap) { yield keys }, what }
        calls < number || number > 20
      end - 1
    end.min
  end

  # Returns false if the block has ended before that line.
  def interrupt_at(number, how)
    lines = 0
    victim = Thread.new do
      own = Thread.current
      # A request that the node has yet to read could get its lease after the store has ended it over another connection.
      Wire.keep_in_step
      trace = TracePoint.new(:line) do |point|
        # From another thread, the interrupt waits wherever the code defers interrupts.
        Thread.new { how == :kill ? own.kill : own.raise(Interrupt) }.join if point.path.start_with?(GEM) && (lines += 1) == number
      end
      trace.enable(target_thread: own) { assert yield }
    rescue Interrupt
      assert_empty Coronet::Lease.held
    end
    victim.join
    lines >= number
  end

  LOADS.each do |name, (prepare, load)|
    define_method("test_each_call_fails_in_#{name}") { assert_operator fail_each_call(prepare, name, &load), :>=, 2 }

    define_method("test_each_line_is_interrupted_in_#{name}") do
      %i[raise kill].each_with_index do |how, offset|
        last = (1 + (offset * STEP / 2)).step(by: STEP).find do |number|
          reached = nil
          with_keys(prepare, "#{name}, #{how} at #{number}") { |keys| reached = interrupt_at(number, how) { load.call(keys) } }
          !reached
        end
        assert_operator last, :>, 50
      end
    end
  end

  CALLERS.to_a.product(EXITS.to_a) do |(name, call), (way, leave)|
    define_method("test_#{name}_is_left_by_#{way}") do
      scenario = ->(keys) { leave.call(->(&body) { call.call(keys, &body) }) }
      assert_operator fail_each_call(nil, way, &scenario), :>=, 2
    end
  end

  # A time-out that strikes before the loader runs is tried again with twice the time.
  CALLERS.each do |name, call|
    define_method("test_#{name}_is_left_by_timeout") do
      (0..).find do |attempt|
        with_keys(nil, "timeout") do |keys|
          loading = false
          assert_raises(Timeout::Error) { Timeout.timeout(0.005 * (2**attempt)) { call.call(keys) { (loading = true) && sleep } } }
          break unless loading
        end
      end
    end
  end

  def test_a_rejected_command_in_a_pipeline_leaves_no_lease
    with_keys(nil, "WRONGTYPE") do |keys|
      command(OBSERVER, "lpush", "shop:#{list = SecureRandom.hex}", "item")
      2.times { assert_equal 4, CACHE.fetch_multi(list, *keys, skip_nil: true) { nil }.size }
    end
  end

  def test_ending_a_lease_without_its_token_keeps_the_entry
    OBSERVER.write(key = SecureRandom.hex, "old", expires_in: 600)
    Wire.through(->(_) { [:timeout, true] }) { assert_equal("row", CACHE.fetch(key) { "row" }) }
    await_recovery
    assert_equal("old", CACHE.fetch(key) { flunk })
    assert_operator command(OBSERVER, "ttl", "shop:#{key}"), :>, 300
  end

  def test_a_connection_that_was_closed_while_idle_still_hits
    cache = store(driver: :ruby, reconnect_attempts: 1)
    cache.write(key = SecureRandom.hex, "old")
    faults = [[:reset, false]]
    Wire.through(->(_) { faults.shift }) { assert_equal("old", cache.fetch(key) { flunk }) }
  end
end
