# frozen_string_literal: true

Gem::Specification.new do |spec|
  spec.name = "coronet-cache"
  spec.version = "1.2.0"
  spec.summary = "A Rails cache store that uses Coronet's leases and tags"
  spec.authors = ["The Coronet authors"]
  spec.license = "Apache-2.0"
  spec.files = Dir.glob(["lib/**/*.rb", "LICENSE"], base: __dir__)
  spec.required_ruby_version = ">= 3.1"
  spec.add_dependency "activesupport", ">= 6.1", "< 8.3"
  spec.add_dependency "redis", ">= 4.8"
end
