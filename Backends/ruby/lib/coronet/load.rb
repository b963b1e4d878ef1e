# frozen_string_literal: true

require "set"
require "coronet/stand_in"

module Coronet
  # The stand-in for one `fetch`, `fetch_multi` or fragment. It turns Rails's reads into LEASE.GET and its writes into LEASE.SET, and
  # reports a failure of those in place of raising it. Rails alone decides what is a hit: it reads, `claim` gets the leases for its
  # misses, and after `start` it runs the loaders and writes.
  #
  # Keys are those that Rails hands to its client. A lease has the key's name on the server.
  class Load < StandIn
    # An entry that is replaced this often between Rails's read and `claim` is loaded without waiting any more.
    REREADS_MAX = 16

    # The key and the options of Rails's last read.
    attr_reader :key, :options
    # The payloads of the last read that another caller is reloading, as the keys of a hash, or nil if there are none.
    attr_reader :stale
    # Returns a key's payload from the local cache, for which `mget` then does not ask.
    attr_writer :kept
    # The keys of the last `mget`.
    attr_reader :batch
    # The names in a batch that others are loading.
    attr_reader :postponed

    # A forced load takes no lease.
    def initialize(link, forced = nil, waiting = nil)
      super(link)
      @forced = forced
      @waiting = waiting
      @leases = {}
      @key = @options = @stale = @stale_reads = nil
    end

    def waiting = @waiting ||= Waiting.new(@link)
    def started? = !@stale_reads.nil?
    def state(key) = @leases[key]&.state

    # Rails has made a key. Returns false once that is not for a read of this load.
    def note(key, options)
      return false if @stale_reads

      @options = options
      @key = key
    end

    # The keys in a batch whose loaders have not begun, by name.
    def missing = @missing ||= {}

    def get(key)
      return super if @stale_reads

      lease = (@leases[key] ||= Lease.new(@link.locate(key), @link))
      return if lease.token

      lease.ask
      @stale = nil
      return lease.payload if lease.state == "hit"

      await([lease]) if lease.state == "busy"
      note_stale([lease])
      lease.offer
    end

    def mget(*keys)
      return super if @stale_reads

      @batch = keys
      kept = keys.index_with { |key| @kept&.call(key) }.compact
      leases = leases_for(keys - kept.keys).reject(&:token).each(&:forget)
      Lease.ask_all(@link, leases)
      note_stale(leases)
      keys.map { |key| kept.fetch(key) { @leases[key].offer } }
    end

    # Rails removes an expired entry that it has read. That would end the lease under which it is being replaced.
    def del(*keys)
      return super if @stale_reads

      @leases.slice(*keys).each_value { |lease| lease.expired = true }
      0
    end

    # An entry from `write` has no soft TTL, so the server calls it a hit after its expiry. Takes its lease unless another caller has it.
    def reloaded_elsewhere?(key)
      lease = @leases[key]
      return false unless lease&.state == "hit"

      lease.reject
      lease.ask
      note_stale([lease])
      lease.state == "stale" && !lease.changed?
    end

    # Rails has called these keys misses. Takes their leases, and returns those that have a new entry, which Rails must read. It waits
    # for other loaders only while it has no lease, so batches never wait for each other.
    def claim(keys)
      return [] if @forced

      leases = leases_for(keys)
      # A miss that the local cache has caused stands, whatever the server has.
      unasked = leases.reject(&:asked)
      refused = leases.each(&:reject).select { |lease| lease.state == "hit" }
      Lease.ask_all(@link, unasked + refused, refresh: true)
      unasked.each(&:reject)
      await(leases)
      changed = keys.select { |key| @leases[key].changed? }
      return [] if changed.empty? || (@rereads = @rereads.to_i + 1) > REREADS_MAX

      changed.each { |key| @leases[key].forget }
    end

    # The loaders of these keys are about to run.
    def start(keys)
      @loading = @leases.slice(*keys)
      @stale_reads = Lease.stale_reads
    end

    # `keys` has the keys of a batch's misses, by name.
    def start_batch(keys)
      @postponed = keys.select { |_, key| @leases[key].awaited? }.keys
      @missing = keys.except(*@postponed)
      start(@missing.values)
      @loading.each_value { |lease| lease.idle = true }
    end

    # Runs one loader of a batch. A stale value that a later loader reads does not spoil its result.
    def run(key)
      lease = @loading[key] or return yield
      lease.idle = false
      yield.tap do
        lease.idle = true
        lease.clean = clean?
      end
    end

    # Returns the writes that are stored. A value that is built from a stale one is not.
    def store(writes, tags, options)
      return [] unless @stale_reads
      return clean? ? super : del(writes.map(&:key)) && [] if @forced

      # A second write of a key would have no lease.
      writes = writes.select { |write| (@seen ||= Set.new).add?(write.key) }
      # A subclass of the store may write more keys after the loaded ones.
      return super(writes, tags, options) if @loading.any? && @loading.each_value.all?(&:written) && clean?
      return [] unless @loading.each_value.any?(&:token) && (names = @link.locate_all(writes.map(&:key) + tags))

      own, moved = writes.zip(names).partition { |write, name| @loading[write.key]&.key == name }.map { |pairs| pairs.map(&:first) }
      stored = store_leased(own, names.drop(writes.size), options)
      moved.any? && end_unwritten && clean? && tags.empty? ? stored + super(moved, tags, options) : stored
    end

    # The loaders have returned. Where Rails has written nothing, all stop waiting, and an old value is removed.
    def finish
      Lease.store_nothing(@link, @loading.values.reject(&:written)) if @loading
      release
    end

    # Can be called in any state, and again.
    def release
      Lease.release_all(@link, @leases.values) if @leases.any? { |_, lease| lease.open? }
    end

    # `with_lease` puts the load among the options that the application passes on.
    def inspect = "#<#{self.class}>"
    def as_json(*) = inspect

    private

    def clean? = @stale_reads == Lease.stale_reads

    def note_stale(leases)
      @stale = nil
      leases.each { |lease| (@stale ||= {}.compare_by_identity)[lease.payload] = true if lease.state == "stale" }
    end

    def leases_for(keys)
      unknown = keys.uniq.reject { |key| @leases.key?(key) }
      unknown.zip(@link.locate_all(unknown) || []) { |key, name| @leases[key] = Lease.new(name, @link) }
      @leases.values_at(*keys.uniq)
    end

    def await(leases)
      loop do
        Lease.give_back_all(@link, leases.select { |lease| lease.token && lease.changed? })
        break if leases.any?(&:token) || (awaited = waiting.pause(leases.select(&:awaited?))).empty?

        Lease.ask_all(@link, awaited)
      end
    end

    def store_leased(writes, tags, options)
      writes.each { |write| @loading[write.key].written = true }
      writes = writes.select { |write| @loading[write.key].then { |lease| lease.token && (lease.clean || clean?) } }
      writes = writes.reject { |write| write.unless_exist && @loading[write.key].occupied? }
      arguments = writes.map { |write| [write.payload, *expiry(write, options), *(["TAGS", *tags] if tags.any?)] }
      stored = Lease.store_all(@link, @loading.values_at(*writes.map(&:key)), arguments)
      writes.zip(stored).select(&:last).map(&:first)
    end

    # Rails keeps an entry with `race_condition_ttl` for five more minutes, which can be too short.
    def expiry(write, options)
      return [] unless write.millis

      grace = options[:raw] ? 0 : options[:race_condition_ttl].to_f
      return ["PX", [write.millis, 1].max] unless grace.positive?

      fresh = [(options[:expires_in].to_f * 1000).ceil, 1].max
      ["PX", [write.millis, fresh + (grace * 1000).ceil].max, "SOFT", fresh]
    end

    # A key has changed during its load, as a record's does when it is updated, and the new key has no lease. Ends the leases that
    # are left, and returns whether they were all still valid. The server checks tags only for a write under a lease.
    def end_unwritten
      leases = @loading.values.reject(&:written).each { |lease| lease.written = true }
      (leases.any? && leases.all?(&:token)) & Lease.give_back_all(@link, leases).all?(1)
    end
  end
end
