# frozen_string_literal: true

module Coronet
  # One caller's claim on one key. The class methods take a list of leases, and one round trip for each node.
  #
  # A call can fail, and a thread can be interrupted, at any point. So the lease notes a request before it sends it, and forgets
  # its token only after the server has ended it or the link has taken over. It can then be released in any state, and again.
  #
  # Commands are in lower case, since the cluster client of redis-rb 4 sends any other to a random node.
  class Lease
    # While a key with this suffix exists, loads of the key without it store nothing, and nobody waits for them.
    UNCACHED_SUFFIX = ":coronet-uncached"
    UNCACHED_MILLIS = 2000
    # A key with this suffix names the key that the loader of the key without it waits for. It is rewritten at each poll.
    AWAITS_SUFFIX = ":coronet-awaits"
    # Keeps an application's key that ends in one of the three suffixes apart from those keys.
    ESCAPE_SUFFIX = ":coronet-escaped"
    SUFFIXES = [UNCACHED_SUFFIX, AWAITS_SUFFIX, ESCAPE_SUFFIX].freeze
    # The client copies every word that is not binary.
    GET = "lease.get".b.freeze

    class << self
      # The leases of the loads that this fiber is in, by key.
      def held = Thread.current[:coronet_leases] ||= {}

      # How many stale values this fiber has been served. A load during which that number grows is built from one.
      def stale_reads = Thread.current[:coronet_stale_reads] || 0
      def note_stale_read = Thread.current[:coronet_stale_reads] = stale_reads + 1

      # With `refresh`, a value that is present gets a lease too.
      def ask_all(link, leases, refresh: false)
        leases = leases.select(&:key)
        take_over(link, leases)
        lost = {}
        replies = link.call_all(leases.map { |lease| lease.request(refresh) }) { |index| lost[index] = true }
        leases.each_with_index { |lease, index| lease.receive(replies[index], lost[index]) }
        keep_all(link, leases, refresh:)
      end

      # Has the leases renewed, or replaces them with longer ones. Their loaders have not begun, so they miss no invalidation.
      def keep_all(link, leases, refresh: false)
        return if (short = link.renewer.keep(leases)).empty?

        give_back_all(link, short)
        ask_all(link, short, refresh:)
      end

      # A loader in a batch can need another key of that batch. The batch then leaves the key to it.
      def take_over(link, leases) = give_back_all(link, leases.filter_map { |lease| held[lease.key] }.select(&:idle))

      # `arguments` has the words after each token. Returns a reply for each lease, which is nil if it had ended.
      def store_all(link, leases, arguments)
        replies = link.call_all(leases.zip(arguments).map { |lease, words| ["lease.set", lease.key, lease.token, *words] })
        leases.zip(replies) { |lease, reply| lease.ended(reply) if reply }
        replies
      end

      # The loads have nothing to store. All stop waiting, and old values are removed.
      def store_nothing(link, leases)
        leases = leases.select(&:token)
        link.call_all(leases.map(&:uncached_mark))
        removals = leases.select(&:payload).map { |lease| ["del", lease.key] }
        removals.zip(link.call_all(removals)) { |words, reply| link.defer(words) unless reply }
      end

      # Passes each lease to one waiting caller. After a second load in vain, all stop waiting.
      def release_all(link, leases)
        link.call_all(leases.select { |lease| lease.token && lease.waited }.map(&:uncached_mark))
      ensure
        give_back_all(link, leases)
      end

      # Ends the leases without a word to those who wait. Returns the replies for those that had a token.
      def give_back_all(link, leases)
        holders = leases.select(&:token)
        replies = link.call_all(holders.map(&:surrender))
      ensure
        Thread.handle_interrupt(Object => :never) do
          holders.zip(replies) { |lease, reply| lease.ended(reply) } if replies
          leases.each { |lease| lease.ended(nil) }
        end
      end
    end

    # `key` is nil if the store has no client yet, and none can be made. Such a lease asks nothing.
    attr_reader :key, :state, :payload, :token, :asked
    # The time for which the lease was asked, as a word of the command.
    attr_reader :millis
    # This caller has waited for another's load.
    attr_accessor :waited
    # The lease belongs to a batch, and its own loader is not the one that is running.
    attr_accessor :idle
    # The loader has returned, and no stale value had been read by then.
    attr_accessor :clean
    # Rails has written the loader's result, whether or not that was stored.
    attr_accessor :written
    # Rails has found the entry expired, and takes it for removed.
    attr_writer :expired

    def initialize(key, link)
      @key = key
      @link = link
      @token = @rejected = nil
    end

    # Every hit passes here, so it does without the lists of `ask_all`.
    def ask
      return unless @key

      Lease.take_over(@link, [self]) unless Lease.held.empty?
      lost = false
      receive(@link.call(request(false)) { lost = true }, lost)
      Lease.keep_all(@link, [self]) if @token
    end

    # The command that asks. `receive` must follow.
    def request(refresh)
      @asking = @asked = true
      @millis = @link.renewer.lease_millis
      refresh || @rejected ? [GET, @key, @millis, "REFRESH"] : [GET, @key, @millis]
    end

    # `lost` says that the server may have granted a lease in a reply that has not arrived.
    def receive(reply, lost)
      @state, @payload, @token = reply
      (@held = Lease.held)[@key] ||= self if @token
      void if lost && !@token
      @asking = false
    end

    # The payload for Rails to read. The holder of the lease gets a miss.
    def offer = (@payload unless @token)

    # Rails cannot use the payload. The version and the expiry are inside the entry, so the server's hit can be a miss.
    # A payload that has arrived since is not rejected with it, because Rails has yet to see that.
    def reject = (@rejected = @payload if @rejected.nil?)

    # Rails is to read the key again.
    def forget = @rejected = nil

    # There is an entry that Rails has not seen, and that is not known to be stale.
    def changed? = !@payload.nil? && @payload != @rejected && !(@token && @rejected.nil?)

    # The key has an entry that Rails cannot use but has left in place, such as one of another version.
    def occupied? = !@payload.nil? && @payload == @rejected && !@expired

    # Another caller is loading the key, and this one waits for it.
    def awaited? = !@state.nil? && @token.nil? && !@given_up && !changed?

    def give_up = @given_up = true

    # The lease has something to end.
    def open? = @token || @asking

    # The command that gives the token back. `ended` must follow.
    def surrender = ["lease.release", key, token]

    def uncached_mark = ["set", key + UNCACHED_SUFFIX, 1, "PX", UNCACHED_MILLIS]

    # `reply` is that of the command that has ended the lease, or nil if there is none.
    def ended(reply)
      @held.delete(@key) if @held && @held[@key].equal?(self)
      @link.renewer.drop(self) if token
      @link.defer(surrender) if token && reply.nil?
      void if @asking && token.nil?
      @token = @asking = nil
    end

    private

    # Ends the key's lease without its token. Any write does that, and this one changes nothing. If the lease was another
    # caller's, that costs one more load.
    def void = @link.defer(["pexpire", key, 1, "GT"])
  end
end
