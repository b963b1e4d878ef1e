# frozen_string_literal: true

module Coronet
  # One caller's claim on one key. A caller that finds the key leased polls, and holds no connection meanwhile. So waiting can
  # neither use up the pool nor reach the read time-out.
  class Lease
    # While a key with this suffix exists, loads of the key without it store nothing, and nobody waits for them.
    UNCACHED_SUFFIX = ":coronet-uncached"
    UNCACHED_MILLIS = 2000
    # A key with this suffix names the key that the loader of the key without it waits for. It is rewritten at each poll.
    AWAITS_SUFFIX = ":coronet-awaits"
    AWAITS_MILLIS = 1000
    CYCLE_LENGTH_MAX = 16
    PAUSE_SECONDS = (0.005..0.1)
    # The client copies every word that is not binary.
    GET = "LEASE.GET".b.freeze

    attr_reader :key, :state, :payload, :token

    # The block sends a command, and returns nil if the cache fails.
    def initialize(key, millis, &sender)
      @key = key
      @millis = millis
      @sender = sender
    end

    def request = [GET, key, @millis]

    def receive(reply)
      @state, @payload, @token = reply
    end

    # With `refresh`, a value that is present gets a lease too.
    def ask(refresh: false) = receive(@sender.call(refresh ? request << "REFRESH" : request))

    # Sleeps before the next `ask`. False if the caller is to load the value without a lease instead.
    def pause(seconds_max)
      now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
      waited = now - (@waits_since ||= now)
      return false if waited >= seconds_max || waits_for_itself? || @sender.call(["EXISTS", key + UNCACHED_SUFFIX]) == 1

      sleep((waited / 4).clamp(PAUSE_SECONDS))
      true
    end

    # Until `release`, this fiber does not wait for the key.
    def hold
      return if @held || token.nil?

      held << self
      @held = true
    end

    # False without a lease, or if an invalidation has voided it.
    def store(payload, arguments)
      return false unless token && @sender.call(["LEASE.SET", key, token, payload, *arguments])

      @token = nil
      true
    end

    # Passes the lease to one waiting caller. After a second load in vain, or a value that is not to be kept, all stop waiting.
    def release(uncached: false)
      held.delete(self) if @held
      @held = false
      return unless token

      @sender.call(["SET", key + UNCACHED_SUFFIX, 1, "PX", UNCACHED_MILLIS]) if uncached
      @sender.call(surrender)
    end

    # Forgets the token, and returns the command that gives it back.
    def surrender = ["LEASE.RELEASE", key, token].tap { @token = nil }

    # The cache has answered, and this caller has no lease.
    def foreign? = !state.nil? && token.nil?

    def waited? = !@waits_since.nil?

    protected

    def note_wait(awaited) = @sender.call(["SET", key + AWAITS_SUFFIX, awaited, "PX", AWAITS_MILLIS])

    private

    # Whether the key's loader is this fiber, or waits for it through other loaders. Tells those what this fiber waits for.
    def waits_for_itself?
      own = held.map { |lease| lease.key.b }
      return false if own.empty?
      return true if own.include?(awaited = key.b)

      held.each { |lease| lease.note_wait(key) }
      CYCLE_LENGTH_MAX.times do
        # GET could wait under a `stampede-prefix`.
        awaited = @sender.call(["GETRANGE", awaited + AWAITS_SUFFIX, 0, -1]).to_s.b
        return !awaited.empty? if awaited.empty? || own.include?(awaited)
      end
      false
    end

    def held = Thread.current[:coronet_leases] ||= []
  end
end
