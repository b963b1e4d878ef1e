/// The version of all of Coronet's programs.
package let coronetVersion = "0.9.0"
