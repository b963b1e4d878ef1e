# frozen_string_literal: true

module Coronet
  # One call's wait for keys that others are loading. The caller polls, and holds no connection meanwhile. So waiting can neither use
  # up the pool nor reach the read time-out.
  class Waiting
    AWAITS_MILLIS = 1000
    CYCLE_LENGTH_MAX = 16
    PAUSE_SECONDS = (0.005..0.1)

    def initialize(link)
      @link = link
    end

    # Sleeps, and returns the leases to ask for again. The caller is to load the other keys without a lease.
    def pause(leases)
      return leases if leases.empty?

      now = Failure.now
      waited = now - (@since ||= now)
      hopeful = waited < @link.wait_seconds ? worth_waiting(leases) : []
      leases.each { |lease| lease.waited = true }
      (leases - hopeful).each(&:give_up)
      sleep((waited / 4).clamp(PAUSE_SECONDS)) unless hopeful.empty?
      hopeful
    end

    private

    def worth_waiting(leases)
      others = leases.reject { |lease| Lease.held.key?(lease.key) }
      return [] if others.empty? || waits_for_itself?(others.first.key)

      marks = @link.call_all(others.map { |lease| ["exists", lease.key + Lease::UNCACHED_SUFFIX] })
      others.zip(marks).select { |_, mark| mark&.zero? }.map(&:first)
    end

    # Whether the key's loader waits for this fiber through other loaders. Tells those what this fiber waits for.
    def waits_for_itself?(awaited)
      return false if Lease.held.empty?

      @link.call_all(Lease.held.keys.map { |key| ["set", key + Lease::AWAITS_SUFFIX, awaited, "PX", AWAITS_MILLIS] })
      CYCLE_LENGTH_MAX.times do
        # GET could wait under a `stampede-prefix`.
        awaited = @link.call(["getrange", awaited + Lease::AWAITS_SUFFIX, 0, -1]).to_s.b
        return !awaited.empty? if awaited.empty? || Lease.held.key?(awaited)
      end
      false
    end
  end
end
