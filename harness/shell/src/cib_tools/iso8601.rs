//! `iso8601`: parse and show dates, durations and intervals [TD-10.2].

use crate::command_line::{Group, Opt, Tool, UsageError, flag, valued};
use std::process::ExitCode;

use cib_core::rules::{DateStyle, DateTime, IsoDuration, Period};

use super::tool::{Arguments, Environment, Finished};
use crate::output::Output;
use harness_client::clock::local_now;

const COMMANDS: &[Opt] = &[
    flag('n', "now", "the current time"),
    valued('d', "date", "DATE", "a date: '2019-09-24 00:30:00 +01:00', '2019-040'"),
    valued('p', "period", "PERIOD", "an interval: '2005-040/2005-043'"),
    valued('D', "duration", "DURATION", "a duration, such as P1M; with a date also when it ends"),
    valued('E', "expected", "TEXT", "fail unless the resulting date equals this one"),
];

const MODIFIERS: &[Opt] = &[
    flag('s', "seconds", "as seconds since 0000-001 00:00:00Z"),
    flag('S', "epoch", "as seconds since 1970-001 00:00:00Z"),
    flag('L', "local", "at the offset from UTC that was given"),
    flag('O', "ordinal", "with the day of the year"),
    flag('W', "week", "with the week of the year"),
];

/// The tool's options and help.
pub const TOOL: Tool = Tool {
    name: "iso8601",
    about: "Shows the meaning of dates, durations and intervals in ISO 8601 format",
    groups: &[
        Group { key: "commands", title: "Commands", options: COMMANDS },
        Group { key: "modifiers", title: "Output Modifiers", options: MODIFIERS },
    ],
    ..Tool::EMPTY
};

/// `iso8601`: parse and show dates, durations and intervals.
pub fn iso8601(args: &[String]) -> ExitCode {
    run(args, &Environment::of_process(), &local_now()).exit()
}

fn run(words: &[String], env: &Environment, now: &DateTime) -> Finished {
    // Results before an error are still shown.
    TOOL.run(words, env, |args, mut output| match results(args, now, &mut output) {
        Ok(code) => output.finish(code),
        Err(error) => output.refuse(&error.to_string(), 2),
    })
}

/// How points in time are shown.
#[derive(Clone, Copy)]
struct Shape {
    seconds: bool,
    epoch: bool,
    local: bool,
    style: DateStyle,
}

impl Shape {
    fn of(args: &Arguments) -> Shape {
        let style = match (args.has("week"), args.has("ordinal")) {
            (true, _) => DateStyle::Week,
            (false, true) => DateStyle::Ordinal,
            (false, false) => DateStyle::Calendar,
        };
        Shape { seconds: args.has("seconds"), epoch: args.has("epoch"), local: args.has("local"), style }
    }

    fn show(self, date: &DateTime) -> String {
        if self.seconds {
            date.seconds_since_year_one().to_string()
        } else if self.epoch {
            date.epoch_seconds().to_string()
        } else {
            date.format(self.style, self.local)
        }
    }
}

/// Prints the results that the arguments ask for. Returns the exit code.
fn results(args: &Arguments, now: &DateTime, output: &mut Output) -> Result<u8, UsageError> {
    let shape = Shape::of(args);
    let mut show = |label: &str, element: &str, text: &str| {
        output.line(&format!("{label}: {text}"));
        output.text_in(None, element, &[], text);
    };
    // If both `-n` and `-d` are given, the last one counts.
    let mut date = None;
    if let Some((name, value)) = args.options.iter().rev().find(|(name, _)| matches!(*name, "now" | "date")) {
        let (label, found) = if *name == "now" {
            ("Current date/time", *now)
        } else {
            let text = value.as_deref().unwrap_or_default();
            ("Date", DateTime::parse(text, now).map_err(|_| UsageError::InvalidDate { text: text.to_owned() })?)
        };
        show(label, "date", &shape.show(&found));
        date = Some(found);
    }
    let mut duration = None;
    if let Some(text) = args.value("duration") {
        let found = IsoDuration::parse(text).map_err(|_| UsageError::InvalidDuration { text: text.to_owned() })?;
        show("Duration", "duration", &duration_text(&found));
        duration = Some(found);
    }
    let mut result = date;
    let ends = date.zip(duration).map(|(date, duration)| duration.after(date));
    if let Some(text) = args.value("period") {
        let period = Period::parse(text, now).map_err(|_| UsageError::InvalidInterval { text: text.to_owned() })?;
        let (start, end) = (shape.show(&period.start), shape.show(&period.end));
        output.line(&format!("Period: {start} to {end}"));
        let element = output.element("period", &[]);
        output.text_in(Some(element), "start", &[], &start);
        output.text_in(Some(element), "end", &[], &end);
    }
    if let Some(end) = ends {
        // The end is always shown at the date's own offset.
        let text = Shape { local: true, ..shape }.show(&end);
        output.line(&format!("Duration ends at: {text}"));
        output.text_in(None, "duration_ends", &[], &text);
        result = Some(end);
    }
    // The expected date is compared in the form in which dates are shown.
    let expected = args.value("expected").zip(result);
    Ok(u8::from(expected.is_some_and(|(expected, result)| !expected.eq_ignore_ascii_case(&shape.show(&result)))))
}

/// A duration in words, with the same spaces as in Pacemaker.
fn duration_text(duration: &IsoDuration) -> String {
    let plural = |amount: i64, unit: &str| format!("{unit}{}", if amount == 1 { "" } else { "s" });
    let mut text = String::new();
    for (amount, width, unit) in [(duration.years, 4, "year"), (duration.months, 2, "month"), (duration.days, 2, "day")]
    {
        if amount != 0 {
            text.push_str(&format!("{amount:width$} {} ", plural(amount, unit)));
        }
    }
    let seconds = duration.seconds;
    if seconds == 0 {
        return text;
    }
    text.push_str(&format!("{seconds} {}", plural(seconds, "second")));
    let total = seconds.unsigned_abs();
    if total >= 60 {
        let parts = [(total / 3600, "hour"), (total / 60 % 60, "minute"), (total % 60, "second")];
        let words = parts.iter().filter(|(amount, _)| *amount != 0);
        let words = words.map(|(amount, unit)| format!("{amount} {}", plural(i64::from(*amount != 1) + 1, unit)));
        text.push_str(&format!(" ({})", words.collect::<Vec<_>>().join(" ")));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(args: &[&str]) -> (String, String, u8) {
        let args: Vec<String> = args.iter().map(|arg| (*arg).to_owned()).collect();
        let finished = super::run(&args, &Environment::default(), &DateTime::from_epoch(1_000_000_000, 3600));
        (finished.stdout, finished.stderr, finished.code)
    }

    fn out(args: &[&str]) -> String {
        run(args).0
    }

    #[test]
    fn dates_in_all_shapes() {
        let date = "2005-01-02 15:30:10 +01:30";
        assert_eq!(out(&["-d", date]), "Date: 2005-01-02 14:00:10Z\n");
        assert_eq!(out(&["-L", "-d", date]), "Date: 2005-01-02 15:30:10 +01:30\n");
        assert_eq!(out(&["-LO", "-d", date]), "Date: 2005-002 15:30:10 +01:30\n");
        assert_eq!(out(&["-W", "-d", date]), "Date: 2004-W53-7 14:00:10Z\n");
        assert_eq!(out(&["-s", "-d", date]), "Date: 63240271210\n");
        assert_eq!(out(&["-S", "-d", date]), "Date: 1104674410\n");
        assert_eq!(out(&["-n"]), "Current date/time: 2001-09-09 01:46:40Z\n");
        assert_eq!(out(&["-d", date, "-n"]), "Current date/time: 2001-09-09 01:46:40Z\n");
    }

    #[test]
    fn durations_and_periods() {
        let text = "Duration:    1 year  2 months  3 days 14706 seconds (4 hours 5 minutes 6 seconds)\n";
        assert_eq!(out(&["-D", "P1Y2M3DT4H5M6S"]), text);
        assert_eq!(out(&["-D", "PT-61S"]), "Duration: -61 seconds (1 minute 1 second)\n");
        assert_eq!(out(&["-D", "PT1S"]), "Duration: 1 second\n");
        assert_eq!(out(&["-D", "P1D"]), "Duration:  1 day \n");
        let all = "Date: 2005-01-31 08:00:00Z\nDuration:  1 month \nDuration ends at: 2005-02-28 10:00:00 +02:00\n";
        assert_eq!(out(&["-d", "2005-01-31 10:00 +02:00", "-D", "P1M"]), all);
        assert_eq!(out(&["-p", "2005-01-01/P1D", "-S"]), "Period: 1104537600 to 1104624000\n");
    }

    #[test]
    fn expectations_and_errors() {
        assert_eq!(run(&["-d", "2005-01-01", "-E", "2005-01-01 00:00:00Z"]).2, 0);
        assert_eq!(run(&["-d", "2005-01-01", "-E", "2005-01-02 00:00:00Z"]).2, 1);
        assert_eq!(run(&["-d", "2005-01-01", "-D", "P1D", "-E", "2005-01-02 00:00:00Z"]).2, 0);
        let end = ["-d", "2009-03-31 01:00:00 +01:00", "-D", "P-1M", "-E"];
        assert_eq!(run(&[&end[..], &["2009-02-28 00:00:00z"]].concat()).2, 0);
        assert_eq!(run(&[&end[..], &["2009-02-28 01:00:00 +01:00"]].concat()).2, 1);
        assert_eq!(run(&["-d", "x"]), (String::new(), "iso8601: Invalid date/time specified: x\n".to_owned(), 2));
        assert_eq!(run(&["-D", "x"]).1, "iso8601: Invalid duration specified: x\n");
        assert_eq!(run(&["-p", "x"]).1, "iso8601: Invalid interval specified: x\n");
        assert_eq!(run(&["--bogus"]), (String::new(), "iso8601: Unknown option --bogus\n".to_owned(), 64));
        assert_eq!(run(&[]), (String::new(), String::new(), 0));
    }
}
