# frozen_string_literal: true

# A store whose servers the test stops. Reads one request from each line, and answers with a line of JSON.
#
#   rails_outage.rb URL KIND
require "json"
require_relative "rails_store"
require_relative "rails_pages"
require_relative "rails_wire"

# The requests that the test can make.
class Application
  def initialize
    @errors = Queue.new
  end

  # Makes a new store.
  def boot(timeout, pool)
    options = { connect_timeout: timeout, read_timeout: timeout, error_handler: ->(exception:, **) { @errors << exception } }
    @cache = Pages.cache_store = store(pool:, driver: :ruby, **options)
    true
  end

  # Each of the threads renders a page with a fragment for each key. Returns how many commands they send and errors they report.
  def pages(threads, keys)
    sent = Queue.new
    @errors.clear
    together(threads) do
      Wire.through(->(words) { (sent << words) && nil }) { keys.each { |key| check(Pages.fragment(key) { key }, key) } }
    end
    { sent: sent.size, errors: @errors.size }
  end

  # The keys that are not served from the cache.
  def misses(keys) = [].tap { |missed| keys.each { |key| check(Pages.fragment(key) { key.tap { missed << key } }, key) } }

  def recover = await_recovery || true

  private

  def check(fragment, key) = fragment == "<p><b>#{key}</b>" || raise("wrong fragment: #{fragment}")
end

$stdout.sync = true
application = Application.new
$stdin.each_line { |line| puts JSON.generate(application.public_send(*JSON.parse(line))) }
