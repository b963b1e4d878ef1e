# frozen_string_literal: true

module Coronet
  # Keeps leases alive while their loaders run, so that a lease can be short and ends soon after its process does. One thread renews
  # all leases of a store, and ends when there are none.
  class Renewer
    # A lease lasts this part of `wait`, so a caller that waits for a dead loader gets the lease in time.
    PART_OF_WAIT = 1.0 / 3
    SECONDS_MIN = 1.0
    RENEWALS_PER_LEASE = 5
    # A loader that takes longer than this and than `lease` counts as hung, and another caller gets its key.
    LOAD_SECONDS_MAX = 600

    def initialize(link, lease_seconds, wait_seconds)
      @link = link
      seconds = [lease_seconds, [wait_seconds * PART_OF_WAIT, SECONDS_MIN].max].min
      @pause_seconds = seconds / RENEWALS_PER_LEASE
      @load_seconds_max = [lease_seconds, LOAD_SECONDS_MAX].max
      @short_millis, @long_millis = [seconds, lease_seconds].map { |time| (time * 1000).ceil.to_s.b.freeze }
      # Whether the server has accepted the last LEASE.EXTEND, or nil before the first.
      @accepted = nil
      @lock = Mutex.new
      # When each lease was granted.
      @leases = {}
      @thread = nil
    end

    # What to ask of LEASE.GET, as a word of the command. A lease that the server does not renew must cover a whole load.
    def lease_millis = @accepted == false ? @long_millis : @short_millis

    # Renews the leases until `drop`. Returns those that the server turns out not to renew, and for which longer ones are to be had.
    def keep(leases)
      # No server accepts the token 0.
      leases = leases.select { |lease| lease.token&.positive? }
      return leases if leases.empty?

      @lock.synchronize do
        start unless @thread&.alive?
        leases.each { |lease| @leases[lease] = Failure.now }
      end
      renew(leases.first(1), @link) { |error| @link.report("lease.extend", error) } unless @accepted
      @accepted == false ? leases.reject { |lease| lease.millis == @long_millis } : []
    end

    def drop(lease) = @lock.synchronize { @leases.delete(lease) }

    private

    # A forked process has the leases of its parent, and must not keep them alive.
    def start
      @leases.clear
      @thread = OwnClients.thread(@link, "coronet-renewal") do |clients|
        while sleep(@pause_seconds) && (leases = due)
          renew(leases, clients) { |error| @link.report_later("lease.extend", error) }
        end
      end
    rescue ThreadError => e
      Failure.logger.warn("CoronetStore: leases are not renewed, so a slow load is not stored: #{e.message}")
    end

    # The leases to renew now, or nil if the thread is to end.
    def due
      now = Failure.now
      @lock.synchronize do
        @leases.select! { |lease, granted_at| lease.token && now - granted_at <= @load_seconds_max }
        next @thread = nil if @leases.empty?

        @leases.filter_map { |lease, granted_at| lease if now - granted_at >= @pause_seconds }
      end
    end

    # Yields the errors of nodes that have not answered.
    def renew(leases, clients, &)
      commands = leases.to_h { |lease| [lease, ["lease.extend", lease.key, lease.token, @short_millis]] }.select { |_, words| words[2] }
      return if commands.empty?

      replies = clients.scatter(commands.values)
      commands.keys.zip(replies) { |lease, reply| drop(lease) if reply.eql?(0) }
      refusals, failures = replies.grep(Exception).partition { |error| Failure.rejected?(error) }
      note_answer(refusals.first) if failures.size < replies.size
      failures.uniq.each(&)
    end

    def note_answer(refusal)
      message = "CoronetStore: the cache does not renew leases, so a load must end within the option lease:"
      Failure.logger.warn("#{message} #{refusal.message}") if refusal && @accepted != false
      @accepted = refusal.nil?
    end
  end
end
