# frozen_string_literal: true

module Coronet
  # A thread with a connection of its own. It asks one node until that answers, and then sends it the commands that end leases
  # which their callers could not end. Until it knows which keys are that node's, it stands for all keys.
  class Recovery
    # Leases beyond these end when their time is over.
    COMMANDS_MAX = 1024
    RETRY_SECONDS = 0.1

    # `words` is a command to send, and `stall` the error of a call that has waited in vain. Either can be nil.
    # The block is called with the recovery when it has ended.
    def initialize(link, key, words, stall)
      @link = link
      @key = key
      @lock = Mutex.new
      @commands = []
      @covers = @stall = @client = nil
      @ended = false
      add(words, stall)
      @thread = Thread.new do
        Thread.handle_interrupt(Object => :immediate) { run }
      ensure
        yield self
      end
      @thread.name = "coronet-recovery"
    end

    # The error for which calls with this key are skipped, or nil.
    def outage(key) = (@stall if @stall && covers?(key))

    # False if the key belongs to another node, or the recovery has ended.
    def accept(key, words, stall) = @lock.synchronize { !@ended && covers?(key) && add(words, stall) }

    private

    # The thread is dead in a forked process.
    def covers?(key) = @thread.alive? && (@covers.nil? || @covers.call(key))

    def add(words, stall)
      @commands |= [words] if words && @commands.size < COMMANDS_MAX
      @stall = stall if stall
      @deadline = Failure.now + @link.lease_seconds
      true
    end

    def run
      attempt until @lock.synchronize { @ended = @stall.nil? && @commands.empty? }
    ensure
      disconnect
    end

    # A node that wakes up first runs the requests that have timed out, and may grant their leases. So a command is sent only
    # after the node has answered a later request.
    def attempt
      began = Failure.now
      connect
      commands = @lock.synchronize { @commands.dup }
      deliver(["exists", @key])
      @stall = nil
      commands.each do |words|
        began = Failure.now
        deliver(words)
        @lock.synchronize { @commands.delete(words) }
      end
    rescue *Failure::ALL => e
      note_failure(e, began)
    end

    def connect
      shared = @link.sample
      @client ||= @link.node_for(shared, @key).dup
      case @stall && @link.kind
      when :cluster then narrow(Cluster.neighbours(@client, @key))
      when :distributed then narrow(->(key) { shared.node_for(key).equal?(shared.node_for(@key)) })
      end
    end

    def narrow(covers)
      others = @lock.synchronize do
        @covers = covers
        @commands, rest = @commands.partition { |words| covers.call(words[1]) }
        rest
      end
      others.each { |words| @link.defer(words) }
    end

    def deliver(words)
      Attempts.track({}) { @client.call(*words) }
    rescue ::Redis::CommandError => e
      Failure.rejected?(e) ? @link.report_later(words.first, e) : raise
    end

    # A node that refuses connections keeps nobody waiting, so calls may try it. The next client reads a cluster's topology anew.
    def note_failure(error, began)
      disconnect
      @stall = (error if Failure.stall?(error, began))
      dropped = @lock.synchronize { @commands.slice!(0..).first if @stall.nil? && Failure.now > @deadline }
      dropped ? @link.report_later(dropped.first, error) : sleep(RETRY_SECONDS)
    end

    def disconnect
      @client&.close
      @client = nil
    end
  end
end
