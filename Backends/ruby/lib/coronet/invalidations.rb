# frozen_string_literal: true

module Coronet
  # Repeats the invalidations that have failed where no caller can be told. A thread sends them in turn, and ends when there are none.
  class Invalidations
    # Beyond it, the caller gets the error.
    PENDING_MAX = 10_000
    # For how long a process that is about to exit keeps trying.
    EXIT_SECONDS = 10
    RETRY_SECONDS = 0.25

    def initialize(link)
      @link = link
      @lock = Mutex.new
      # How often each list of commands was added. One that is added again while it is being sent must be sent again.
      @pending = {}
      @thread = @pid = nil
    end

    # False if too many are pending.
    def repeat(commands)
      Thread.handle_interrupt(Object => :never) do
        @lock.synchronize do
          adopt_process unless @pid == Process.pid
          next false if @pending.size >= PENDING_MAX && !@pending.key?(commands)

          @pending[commands] = @pending.fetch(commands, 0) + 1
          @thread = OwnClients.thread(@link, "coronet-invalidations") { |clients| run(clients) } unless @thread&.alive?
          true
        end
      end
    end

    private

    # A forked process leaves its parent's invalidations to the parent. It also inherits the parent's exit handlers.
    def adopt_process
      @pending.clear
      pid = @pid = Process.pid
      at_exit { finish if Process.pid == pid }
    end

    def finish
      @thread&.join(EXIT_SECONDS)
    ensure
      tags = @lock.synchronize { @pending.keys.flatten(1).flat_map { |words| words.drop(1) } }
      Failure.logger.error("CoronetStore: the process exits, and the tags #{tags.uniq} were not invalidated") if tags.any?
    end

    def run(clients)
      while (commands, count = @lock.synchronize { @pending.first || (@thread = nil) })
        delivered = deliver(clients, commands)
        @lock.synchronize do
          # It goes to the end, so one that the server always refuses does not block the others.
          latest = @pending.delete(commands)
          @pending[commands] = latest unless delivered && latest == count
        end
        sleep(RETRY_SECONDS) unless delivered
      end
    end

    # Every server gets the commands, even if another fails.
    def deliver(clients, commands)
      results = attempt { clients.servers.product(commands).map { |client, words| attempt { client.call(*words) } } }
      results&.all? || (clients.close && false)
    end

    def attempt
      yield
    rescue *Failure::ALL => e
      @link.report_later("tag.invalidate", e)
      nil
    end
  end
end
