//! How the name in a certificate becomes a user, as Kafka's `SslPrincipalMapper` does it.

use regex::Regex;

const RULE: &str = "RULE:";
const DEFAULT: &str = "DEFAULT";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Case {
    Kept,
    Lower,
    Upper,
}

#[derive(Debug)]
enum Rule {
    /// The name as it is.
    Default,
    /// `RULE:PATTERN/REPLACEMENT/[LU]`.
    Replace { pattern: Regex, replacement: String, case: Case },
}

/// The rules of `ssl.principal.mapping.rules`, of which the first match applies.
#[derive(Debug)]
pub(super) struct PrincipalMapping {
    rules: Vec<Rule>,
}

impl PrincipalMapping {
    /// Reads rules, separated by commas or line ends.
    ///
    /// # Errors
    /// The first rule that is malformed.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let mut rules = Vec::new();
        let mut rest = text.trim();
        while !rest.is_empty() {
            let (rule, behind) = Rule::parse(rest)
                .map_err(|reason| format!("`{rest}` does not begin with a rule: {reason}"))?;
            rules.push(rule);
            let behind = behind.trim_start_matches([' ', '\t', '\r']);
            rest = match behind.strip_prefix([',', '\n']) {
                Some(next) => next.trim_start(),
                None if behind.is_empty() => behind,
                None => return Err(format!("`{behind}` follows a rule without a comma")),
            };
        }
        if rules.is_empty() {
            rules.push(Rule::Default);
        }
        Ok(Self { rules })
    }

    /// The user with this name in its certificate; `None` if no rule matches.
    pub(super) fn apply(&self, name: &str) -> Option<String> {
        self.rules.iter().find_map(|rule| rule.apply(name))
    }
}

impl Rule {
    /// The first rule of `text`, and everything after it.
    fn parse(text: &str) -> Result<(Self, &str), String> {
        if let Some(behind) = text.strip_prefix(DEFAULT) {
            return Ok((Self::Default, behind));
        }
        let rule =
            text.strip_prefix(RULE).ok_or("expected RULE:PATTERN/REPLACEMENT/ or DEFAULT")?;
        let missing = "missing `/` after the pattern or the replacement";
        let (pattern, rest) = split_at_slash(rule).ok_or(missing)?;
        let (replacement, rest) = split_at_slash(rest).ok_or(missing)?;
        let (case, rest) = match (rest.strip_prefix('L'), rest.strip_prefix('U')) {
            (Some(rest), _) => (Case::Lower, rest),
            (_, Some(rest)) => (Case::Upper, rest),
            _ => (Case::Kept, rest),
        };
        let pattern = Regex::new(&format!("^(?:{pattern})$"));
        let pattern = pattern.map_err(|error| error.to_string().replace('\n', " "))?;
        Ok((Self::Replace { pattern, replacement: template(replacement), case }, rest))
    }

    fn apply(&self, name: &str) -> Option<String> {
        let Self::Replace { pattern, replacement, case } = self else {
            return Some(name.to_owned());
        };
        let mut user = String::new();
        pattern.captures(name)?.expand(replacement, &mut user);
        Some(match case {
            Case::Kept => user,
            Case::Lower => user.to_lowercase(),
            Case::Upper => user.to_uppercase(),
        })
    }
}

/// Splits at the first slash without a backslash before it.
fn split_at_slash(text: &str) -> Option<(&str, &str)> {
    let mut is_escaped = false;
    let at = text.find(|c| {
        let ends = c == '/' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        ends
    })?;
    Some((&text[..at], &text[at + 1..]))
}

/// Java's form of a replacement in that of the crate: `$1x` is group 1 and an x there.
fn template(replacement: &str) -> String {
    let mut template = String::new();
    let mut chars = replacement.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '\\' => match chars.next() {
                Some('$') => template.push_str("$$"),
                Some(c) => template.push(c),
                None => {}
            },
            '$' if chars.peek().is_some_and(char::is_ascii_digit) => {
                template.push_str("${");
                template.extend(chars.next());
                template.push('}');
            }
            '$' => template.push_str("$$"),
            c => template.push(c),
        }
    }
    template
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The example of Kafka's documentation.
    const DOCUMENTED: &str = "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/,\
        RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L,\
        RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/L,DEFAULT";

    #[test]
    fn the_first_rule_that_fits_counts() {
        let mapping = PrincipalMapping::parse(DOCUMENTED).unwrap();
        for (name, user) in [
            ("CN=kafka-server1,OU=ServiceUsers,O=Org,L=City,ST=CA,C=US", "kafka-server1"),
            ("CN=kafka1,OU=SME,O=mycp,L=Fulton,ST=MD,C=US", "kafka1@sme"),
            ("cn=John.Doe,O=x", "john.doe"),
            ("O=nobody", "O=nobody"),
        ] {
            assert_eq!(mapping.apply(name).as_deref(), Some(user), "{name}");
        }
        let strict = PrincipalMapping::parse(r"RULE:^CN=(\w+)$/$1\$x\/$2/U").unwrap();
        assert_eq!(strict.apply("CN=a").as_deref(), Some("A$X/"));
        assert_eq!(strict.apply("CN=a,O=b"), None);
        assert_eq!(PrincipalMapping::parse("").unwrap().apply("CN=a").as_deref(), Some("CN=a"));
    }

    #[test]
    fn malformed_rules_are_refused() {
        for (text, expected) in [
            ("RULE:^CN=(.*)$", "missing `/`"),
            ("RULE:^CN=(.*)$/$1", "missing `/`"),
            ("RULE:(/x/", "unclosed group"),
            ("DEFAULT DEFAULT", "without a comma"),
            ("default", "expected RULE:"),
        ] {
            let error = PrincipalMapping::parse(text).unwrap_err();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
