# frozen_string_literal: true

module Coronet
  # One caller's claim on one key. A caller that finds the key leased polls, and holds no connection meanwhile. So waiting can
  # neither use up the pool nor reach the read time-out.
  #
  # A call can fail, and a thread can be interrupted, at any point. So the lease notes a request before it sends it, and forgets
  # its token only after the server has ended it or the link has taken over. `release` can then be called in any state, and again.
  #
  # Commands are in lower case, since the cluster client of redis-rb 4 sends any other to a random node.
  class Lease
    # While a key with this suffix exists, loads of the key without it store nothing, and nobody waits for them.
    UNCACHED_SUFFIX = ":coronet-uncached"
    UNCACHED_MILLIS = 2000
    # A key with this suffix names the key that the loader of the key without it waits for. It is rewritten at each poll.
    AWAITS_SUFFIX = ":coronet-awaits"
    AWAITS_MILLIS = 1000
    # Keeps an application's key that ends in one of the three suffixes apart from those keys.
    ESCAPE_SUFFIX = ":coronet-escaped"
    SUFFIXES = [UNCACHED_SUFFIX, AWAITS_SUFFIX, ESCAPE_SUFFIX].freeze
    CYCLE_LENGTH_MAX = 16
    PAUSE_SECONDS = (0.005..0.1)
    # The client copies every word that is not binary.
    GET = "lease.get".b.freeze

    class << self
      # The leases of the loads that this fiber is in.
      def held = Thread.current[:coronet_leases] ||= []

      # How many stale values this fiber has been served. A load during which that number grows is built from one.
      def stale_reads = Thread.current[:coronet_stale_reads] || 0
      def note_stale_read = Thread.current[:coronet_stale_reads] = stale_reads + 1

      def ask_all(link, leases)
        return leases.each(&:ask) unless leases.size > 1 && link.pipelines?

        lost = false
        commands = leases.map(&:request)
        replies = link.call(commands.first, commands) { lost = true }
        leases.zip(replies || []) { |lease, reply| lease.receive(reply, lost) }
      end

      def surrender_all(link, leases)
        return leases.each(&:give_back) unless leases.size > 1 && link.pipelines?

        commands = leases.map(&:surrender)
        replies = link.call(commands.first, commands)
        leases.zip(replies || []) { |lease, reply| lease.ended(reply) }
      end
    end

    attr_reader :key, :state, :payload, :token

    def initialize(key, millis, link)
      @key = key
      @millis = millis
      @link = link
    end

    # With `refresh`, a value that is present gets a lease too.
    def ask(refresh: false)
      lost = false
      reply = @link.call(refresh ? request << "REFRESH" : request) { lost = true }
      receive(reply, lost)
    end

    # The command that asks. `receive` must follow.
    def request
      @asking = true
      [GET, @key, @millis]
    end

    # `lost` says that the server may have granted a lease in a reply that has not arrived.
    def receive(reply, lost)
      @state, @payload, @token = reply
      void if lost && !@token
      @asking = false
    end

    # Sleeps before the next `ask`. False if the caller is to load the value without a lease instead.
    def pause(seconds_max)
      now = Failure.now
      waited = now - (@waits_since ||= now)
      return false if waited >= seconds_max || waits_for_itself? || !@link.call(["exists", key + UNCACHED_SUFFIX])&.zero?

      sleep((waited / 4).clamp(PAUSE_SECONDS))
      true
    end

    # Until `release`, this fiber does not wait for the key.
    def hold
      return if @held || @token.nil?

      @held = true
      Lease.held << self
    end

    def begin_load = @stale_reads = Lease.stale_reads

    # False without a lease, if an invalidation has voided it, or if the load has read a stale value.
    def store(payload, arguments)
      return false unless token && @stale_reads == Lease.stale_reads && @link.call(["lease.set", key, token, payload, *arguments])

      @token = nil
      true
    end

    # The load has nothing to store. All stop waiting, and an old value is removed.
    def store_nothing
      return unless token

      mark_uncached
      return unless payload

      @link.defer(["del", key]) unless @link.call(["del", key])
      @token = nil
    end

    # Passes the lease to one waiting caller. After a second load in vain, all stop waiting.
    def release
      return unless @token || @asking || @held

      begin
        mark_uncached if token && @waits_since
      ensure
        give_back
      end
    end

    # Ends the lease without a word to those who wait.
    def give_back
      reply = @link.call(surrender) if token
    ensure
      Thread.handle_interrupt(Object => :never) { ended(reply) }
    end

    # The command that gives the token back. `ended` must follow.
    def surrender = ["lease.release", key, token]

    # `reply` is that of `surrender`, or nil if there is none.
    def ended(reply)
      Lease.held.delete(self) if @held
      @link.defer(surrender) if token && reply.nil?
      void if @asking && token.nil?
      @token = @asking = @held = nil
    end

    # The cache has answered, and this caller has no lease.
    def foreign? = !state.nil? && token.nil?

    # The lease is among the options that Rails logs.
    def inspect = "#<#{self.class} #{state}>"

    protected

    def note_wait(awaited) = @link.call(["set", key + AWAITS_SUFFIX, awaited, "PX", AWAITS_MILLIS])

    private

    # Ends the key's lease without its token. Any write does that, and this one changes nothing. If the lease was another
    # caller's, that costs one more load.
    def void = @link.defer(["pexpire", key, 1, "GT"])

    def mark_uncached = @link.call(["set", key + UNCACHED_SUFFIX, 1, "PX", UNCACHED_MILLIS])

    # Whether the key's loader is this fiber, or waits for it through other loaders. Tells those what this fiber waits for.
    def waits_for_itself?
      own = Lease.held.map { |lease| lease.key.b }
      return false if own.empty?
      return true if own.include?(awaited = key.b)

      Lease.held.each { |lease| lease.note_wait(key) }
      CYCLE_LENGTH_MAX.times do
        # GET could wait under a `stampede-prefix`.
        awaited = @link.call(["getrange", awaited + AWAITS_SUFFIX, 0, -1]).to_s.b
        return !awaited.empty? if awaited.empty? || own.include?(awaited)
      end
      false
    end
  end
end
