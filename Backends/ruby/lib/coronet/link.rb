# frozen_string_literal: true

module Coronet
  # A store's way to the cache, shared by all threads. Once a call has stalled, `call` sends nothing more to that node until a
  # `Recovery` has heard from it, so a hung node costs one time-out.
  class Link
    # Errors of the background threads beyond these are not reported.
    LATE_REPORTS_MAX = 64
    # A batch of these stands for Rails's MGET or MSET, which is atomic.
    ATOMIC_COMMANDS = %w[lease.get lease.set tag.set set].freeze

    # The commands that end leases are worth repeating for this long.
    attr_reader :lease_seconds
    # For how long a caller waits for the loads of others.
    attr_reader :wait_seconds
    attr_reader :renewer, :invalidations

    # `redis` returns the store's client or pool, and `foreign` says that the application's code makes the clients. With `patient`,
    # the client may repeat a command that has timed out. The block gets the name of a command and its error.
    def initialize(redis, lease_seconds, wait_seconds, foreign:, patient:, &reporter)
      @source = redis
      @lease_seconds = lease_seconds
      @renewer = Renewer.new(self, lease_seconds, wait_seconds)
      @invalidations = Invalidations.new(self)
      @wait_seconds = wait_seconds
      @foreign = foreign
      @patient = patient
      @reporter = reporter
      @lock = Mutex.new
      @recoveries = []
      @late_reports = []
      @kind = @sample = @bare = @prefixed = @proxy = nil
    end

    # The reply, or nil if the cache fails. The second word is the key. With `pipeline`, a list of commands that begins with
    # `words`, it returns their replies or errors, or nil if the node fails. Calls the block if a reply may have been lost, which can
    # happen even though the client's next attempt has one.
    #
    # Threads that have queued for the connection of a call that stalls must find the outage when they get it. So the outage is
    # noted, and looked for again, while the connection is held. Every hit passes here, and a Ruby call costs about 1 % of one.
    def call(words, pipeline = nil)
      key = words[1]
      report_late_errors unless @late_reports.empty?
      if !@recoveries.empty? && (skipped = outage(key))
        report(words.first, skipped)
        return
      end

      began = Process.clock_gettime(Process::CLOCK_MONOTONIC)
      errors = {}
      reply = error = nil
      begin
        with_node(key) do |node|
          next if (skipped = !@recoveries.empty? && outage(key))

          reply = Attempts.track(errors, patient: @patient) { transmit(node, words, pipeline) }
        rescue *Failure::ALL => e
          error = note_failure(key, e, began)
        end
      rescue *Failure::ALL => e
        error = note_failure(key, e, began)
      end
      return reply unless skipped || error || !errors.empty?

      # A rejected command that a pipeline raises hides the replies of the others.
      hidden = pipeline && error && Failure.rejected?(error)
      yield if block_given? && (hidden || [*errors.values, *error].any? { |each| Failure.reply_lost?(each) })
      report(words.first, error || skipped) if error || skipped
      reply
    end

    # Like `call` for each command, in one round trip for each node. The block gets the index of a command whose reply may be lost.
    def call_all(commands, &lost)
      replies = Array.new(commands.size)
      groups = commands.size > 1 && @kind != :single ? guard(commands) { by_node(commands) } : [commands.each_index.to_a]
      groups&.each do |indexes|
        indexes.zip(call_node(commands.values_at(*indexes)) { |place| lost&.call(indexes[place]) }) do |index, reply|
          replies[index] = reply
        end
      end
      replies
    end

    # The replies or errors of commands for any nodes. Unlike `call_all`, it always tries, and reports nothing.
    def scatter(commands)
      by_node(commands).each_with_object([]) do |indexes, replies|
        batch = commands.values_at(*indexes)
        answers = with_client { |client| transmit(node_for(client, batch[0][1]), batch[0], (batch if batch.size > 1)) }
        indexes.zip(batch.size > 1 ? answers : [answers]) { |index, reply| replies[index] = reply }
      rescue *Failure::ALL => e
        indexes.each { |index| replies[index] = e }
      end
    end

    # Sends a command without keys to every primary. Raises if one fails.
    def broadcast(*words)
      with_client do |client|
        next Cluster.call_primaries(client, words) if @kind == :cluster

        servers(client).each { |node| transmit(node, words, nil) }
      end
    end

    # The names that keys or tags have on the server. A Redis::Namespace can have another prefix for each request. Raises if that
    # needs a client and none can be had.
    def server_names(names)
      return names if @prefixed == false

      with_client do |_, namespaces|
        names.map { |name| namespaces.reduce(name) { |key, namespace| namespace.send(:add_namespace, key) }.b }
      end
    end

    # Like `server_names`, but reports a failure and returns nil.
    def locate_all(names) = @prefixed == false || names.empty? ? names : guard([["connect", names.first]]) { server_names(names) }
    def locate(name) = @prefixed == false ? name : locate_all([name])&.first

    # Sends the command in the background, once its node answers.
    def defer(words) = recover(words[1], words, nil)

    # :single, :distributed or :cluster. Raises if there is no client yet and none can be made.
    def kind = @kind || with_client { @kind }

    # Yields the client as Rails's store gets it.
    def with_stock_client(&block) = @source.call.__send__(Clients::ENTRANCE, &block)

    # Yields redis-rb's own client, and the Redis::Namespace objects around it. Unlike `call`, it always tries, and raises.
    def with_client
      with_stock_client do |given|
        Clients.unwrap(given) do |client, namespaces|
          note_client(given, client, namespaces) unless @kind
          yield client, namespaces
        end
      end
    end

    # A client for a background thread to copy. That thread must not run the application's code.
    def sample = @sample || with_client { |client| client }

    def node_for(client, key) = @kind == :distributed ? client.node_for(key) : client
    def servers(client) = @kind == :distributed ? client.nodes : [client]

    # The application's code makes the clients.
    def foreign? = @foreign

    def report(command, error) = @reporter.call(command, error)

    # Keeps a background thread's error for the next call, so that `error_handler` runs on the application's threads only.
    def report_later(command, error) = @lock.synchronize { @late_reports << [command, error] if @late_reports.size < LATE_REPORTS_MAX }

    private

    def report_late_errors = @lock.synchronize { @late_reports.slice!(0..) }.each { |command, error| report(command, error) }

    def note_client(given, client, namespaces)
      Clients.check(client)
      @sample = client
      @prefixed = !namespaces.empty?
      @bare = client.equal?(given) && client.is_a?(::Redis)
      @kind = if client.is_a?(::Redis::Distributed) then :distributed
              elsif Cluster.client?(client) then :cluster
              else
                :single
              end
    end

    # Runs a block that may have to make a client or to read a cluster's topology. Returns nil if the cache fails.
    def guard(commands)
      name, key = commands.first
      began = Failure.now
      skipped = outage(key) if (@kind.nil? || @prefixed == false) && commands.all? { |words| outage(words[1]) }
      return yield unless skipped

      report(name, skipped)
      nil
    rescue *Failure::ALL => e
      report(name, note_failure(key, e, began))
      nil
    end

    # The indexes of the commands for each node.
    def by_node(commands)
      with_client do |client|
        commands.each_index.group_by do |index|
          @kind == :cluster ? Cluster.node_of(client, commands[index]) : node_for(client, commands[index][1])
        end.values
      end
    end

    # The replies of one node, with nil for a command that has failed.
    def call_node(commands, &lost)
      return commands.map { |words| call(words) { yield 0 } } if commands.size <= 1

      began = Failure.now
      replies = call(commands.first, commands) { commands.each_index(&lost) } || []
      failed = replies.each_index.select { |index| replies[index].is_a?(Exception) }
      failed.select { |index| Failure.reply_lost?(replies[index]) }.each(&lost)
      failed.uniq { |index| replies[index].message }.each do |index|
        report(commands[index].first, note_failure(commands[index][1], replies[index], began))
      end
      replies.map { |reply| reply unless reply.is_a?(Exception) }
    end

    def with_node(key)
      return with_client { |client| node_for(client, key).then { |node| node.send(:synchronize) { yield node } } } unless @bare

      @source.call.__send__(Clients::ENTRANCE) { |node| node.send(:synchronize) { yield node } }
    end

    # After a fork, redis-rb 4 refuses the first command on each inherited connection, without sending it.
    def transmit(node, words, pipeline)
      return node.call(*words) unless pipeline

      pipeline.zip(transmit_batch(node, pipeline)).map do |command, reply|
        reply.is_a?(::Redis::CommandError) ? PlainRedis.answer(node, command, reply) : reply
      end
    rescue ::Redis::InheritedError
      retry
    rescue ::Redis::CommandError => e
      raise if pipeline

      PlainRedis.answer(node, words, e).tap { |reply| raise e if reply.equal?(e) }
    end

    # A proxy refuses a transaction that spans slots. If one command is refused, the others are still to run.
    def transmit_batch(node, commands)
      return Pipeline.call(node, commands) if @kind != :single || @proxy || !ATOMIC_COMMANDS.include?(commands[0][0])

      Pipeline.call_atomically(node, commands) do |refusal|
        @proxy = refusal.message.start_with?("CROSSSLOT")
        Pipeline.call(node, commands)
      end
    end

    # The error that keeps calls from the key's node.
    def outage(key) = @recoveries.filter_map { |recovery| recovery.outage(key) }.first

    def note_failure(key, error, began)
      recover(key, nil, error) if Failure.stall?(error, began)
      error
    end

    def recover(key, words, stall)
      return if @foreign && @sample.nil?

      Thread.handle_interrupt(Object => :never) do
        @lock.synchronize do
          next if @recoveries.any? { |recovery| recovery.accept(key, words, stall) }

          @recoveries += [Recovery.new(self, key, words, stall) { |done| @lock.synchronize { @recoveries -= [done] } }]
        end
      end
    end
  end
end
