# frozen_string_literal: true

module Coronet
  # A store's way to the cache, shared by all threads. Once a call has stalled, `call` sends nothing more to that node until a
  # `Recovery` has heard from it, so a hung node costs one time-out.
  class Link
    # The commands that end leases are worth repeating for this long.
    attr_reader :lease_seconds

    # `redis` returns the store's client or pool. The block gets the name of a command and its error.
    def initialize(redis, lease_seconds, &reporter)
      @source = redis
      @lease_seconds = lease_seconds
      @reporter = reporter
      @lock = Mutex.new
      @recoveries = []
      @kind = @unpooled = nil
    end

    # The reply, or nil if the cache fails. The second word is the key. With `pipeline`, a list of commands that begins with
    # `words`, it returns their replies, or nil if any fails. Calls the block if a reply may have been lost, which can happen even
    # though the client's next attempt has one.
    #
    # Threads that have queued for the connection of a call that stalls must find the outage when they get it. So the outage is
    # noted, and looked for again, while the connection is held. Every hit passes here, and a Ruby call costs about 1 % of one.
    def call(words, pipeline = nil)
      key = words[1]
      if !@recoveries.empty? && (skipped = outage(key))
        report(words.first, skipped)
        return
      end

      began = Process.clock_gettime(Process::CLOCK_MONOTONIC)
      errors = {} if Attempts::HIDDEN
      reply = error = nil
      begin
        with_node(key) do |node|
          next if (skipped = !@recoveries.empty? && outage(key))

          reply = errors ? Attempts.track(errors) { transmit(node, words, pipeline) } : transmit(node, words, pipeline)
        rescue *Failure::ALL => e
          error = note_failure(key, e, began)
        end
      rescue *Failure::ALL => e
        error = note_failure(key, e, began)
      end
      return reply unless skipped || error || errors&.any?

      # One rejected command of a pipeline hides the replies of the others.
      yield if block_given? && ((pipeline && error) || [*errors&.values, *error].any? { |each| Failure.reply_lost?(each) })
      report(words.first, error || skipped) if error || skipped
      reply
    end

    # Whether `call` can take a pipeline of any keys.
    def pipelines? = @kind == :single

    # Sends the command in the background, once its node answers.
    def defer(words) = recover(words[1], words, nil)

    # :single, :distributed or :cluster. Raises if there is no client yet and none can be made.
    def kind = @kind || with_client { @kind }

    # Yields a client. Unlike `call`, it always tries, and raises.
    def with_client
      redis = @source.call
      return redis.with { |client| yield note_kind(client) } unless redis.is_a?(::Redis) || redis.is_a?(::Redis::Distributed)

      @unpooled = redis if note_kind(redis).is_a?(::Redis)
      yield redis
    end

    def node_for(client, key) = @kind == :distributed ? client.node_for(key) : client

    def report(command, error) = @reporter.call(command, error)

    private

    def note_kind(client)
      @kind ||= if client.respond_to?(:node_for) then :distributed
                elsif Cluster.client?(client) then :cluster
                else
                  :single
                end
      client
    end

    def with_node(key)
      return @unpooled.send(:synchronize) { yield @unpooled } if @unpooled

      with_client do |client|
        node = node_for(client, key)
        node.is_a?(::Redis) ? node.send(:synchronize) { yield node } : yield(node)
      end
    end

    def transmit(node, words, pipeline)
      pipeline ? node.pipelined { |batch| pipeline.each { |command| batch.call(*command) } } : node.call(*words)
    end

    # The error that keeps calls from the key's node.
    def outage(key) = @recoveries.filter_map { |recovery| recovery.outage(key) }.first

    def note_failure(key, error, began)
      recover(key, nil, error) if Failure.stall?(error, began)
      error
    end

    def recover(key, words, stall)
      Thread.handle_interrupt(Object => :never) do
        @lock.synchronize do
          next if @recoveries.any? { |recovery| recovery.accept(key, words, stall) }

          @recoveries += [Recovery.new(self, key, words, stall) { |done| @lock.synchronize { @recoveries -= [done] } }]
        end
      end
    end
  end
end
